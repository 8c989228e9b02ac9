import java.util.Map;
import java.util.StringJoiner;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Java's turns, one after the other: work.ts describes its arguments and output. */
public class Transactions {
    static final long warmUpMs = 1000;

    public static void main(String[] args) {
        String topic = args[1];
        int partitions = Integer.parseInt(args[2]);
        String value = "x".repeat(Integer.parseInt(args[3]));
        long lengthMs = 1000 * Long.parseLong(args[4]);
        KafkaProducer<String, String> plain = producer(Map.of("bootstrap.servers", args[0]));
        KafkaProducer<String, String> transactional =
                producer(Map.of("bootstrap.servers", args[0], "transactional.id", topic));
        transactional.initTransactions();
        for (String text : args[5].split(",")) {
            int size = Integer.parseInt(text);
            // flush and commitTransaction don't wait for linger.ms.
            Runnable plainly = () -> {
                send(plain, topic, partitions, value, size);
                plain.flush();
            };
            Runnable inTransaction = () -> {
                transactional.beginTransaction();
                send(transactional, topic, partitions, value, size);
                transactional.commitTransaction();
            };
            turns(plainly, warmUpMs);
            System.out.println("plain " + size + turns(plainly, lengthMs));
            turns(inTransaction, warmUpMs);
            System.out.println("transaction " + size + turns(inTransaction, lengthMs));
        }
        System.exit(0);
    }

    static KafkaProducer<String, String> producer(Map<String, Object> settings) {
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    static void send(KafkaProducer<String, String> producer, String topic, int partitions, String value, int size) {
        for (int i = 0; i < size; i++) producer.send(new ProducerRecord<>(topic, i % partitions, null, value));
    }

    static String turns(Runnable write, long lengthMs) {
        StringJoiner took = new StringJoiner(" ", " ", "");
        long start = System.nanoTime();
        for (long end = start + lengthMs * 1_000_000; start < end; ) {
            write.run();
            long now = System.nanoTime();
            took.add(Long.toString((now - start) / 1000));
            start = now;
        }
        return took.toString();
    }
}
