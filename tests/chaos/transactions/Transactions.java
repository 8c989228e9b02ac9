import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Java's transactions in the chaos run: Transactions HOST:PORT,... TOPIC TRANSACTION_TIMEOUT_MS REQUEST_TIMEOUT_MS. Reads
 * "ID commit|abort PARTITION,PARTITION" lines, makes a transaction of each with a record "ID:INDEX" a partition, and prints
 * "ID committed", "ID aborted" or "ID unknown". Ends when its input does.
 */
public class Transactions {
    static String[] settings;
    static KafkaProducer<String, String> producer;

    public static void main(String[] args) throws Exception {
        settings = args;
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] parts = line.split(" ");
            System.out.println(parts[0] + " " + transact(parts[0], parts[1].equals("commit"), parts[2].split(",")));
        }
        System.exit(0);
    }

    static String transact(String id, boolean isCommit, String[] partitions) {
        String outcome = "aborted";
        try {
            if (producer == null) start();
            producer.beginTransaction();
            for (int i = 0; i < partitions.length; i++) {
                producer.send(new ProducerRecord<>(settings[1], Integer.valueOf(partitions[i]), null, id + ":" + i));
            }
            if (isCommit) {
                outcome = "unknown";
                commit();
                return "committed";
            }
            producer.abortTransaction();
            return outcome;
        } catch (RuntimeException error) {
            return canAbort() ? "aborted" : outcome;
        }
    }

    /** After a timeout the same call has to be retried. */
    static void commit() {
        try {
            producer.commitTransaction();
        } catch (TimeoutException error) {
            producer.commitTransaction();
        }
    }

    /** A producer that can't is finished. */
    static boolean canAbort() {
        try {
            producer.abortTransaction();
            return true;
        } catch (RuntimeException error) {
            producer.close(Duration.ZERO);
            producer = null;
            return false;
        }
    }

    static void start() {
        producer = new KafkaProducer<>(
                Map.of(
                        "bootstrap.servers", settings[0],
                        "transactional.id", settings[1],
                        "transaction.timeout.ms", settings[2],
                        "request.timeout.ms", settings[3]),
                new StringSerializer(),
                new StringSerializer());
        producer.initTransactions();
    }
}
