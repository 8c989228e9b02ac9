// franz-go's transactions in the chaos run: main HOST:PORT,... TOPIC TRANSACTION_TIMEOUT_MS REQUEST_TIMEOUT_MS. Reads
// "ID commit|abort PARTITION,PARTITION" lines, makes a transaction of each with a record "ID:INDEX" a partition, and prints
// "ID committed", "ID aborted" or "ID unknown". Ends when its input does.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func newClient() *kgo.Client {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.DefaultProduceTopic(os.Args[2]),
		kgo.TransactionalID(os.Args[2]),
		kgo.TransactionTimeout(milliseconds(os.Args[3])),
		kgo.ProduceRequestTimeout(milliseconds(os.Args[4])),
		kgo.RequestTimeoutOverhead(time.Second),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
	)
	if err != nil {
		panic(err)
	}
	return client
}

func milliseconds(text string) time.Duration {
	ms, _ := strconv.Atoi(text)
	return time.Duration(ms) * time.Millisecond
}

// The error says that the client can't continue.
func transact(client *kgo.Client, id string, isCommit bool, partitions []string) (string, error) {
	ctx := context.Background()
	if err := client.BeginTransaction(); err != nil {
		return "aborted", err
	}
	records := make([]*kgo.Record, len(partitions))
	for i, partition := range partitions {
		number, _ := strconv.Atoi(partition)
		records[i] = &kgo.Record{Partition: int32(number), Value: []byte(fmt.Sprintf("%s:%d", id, i))}
	}
	if client.ProduceSync(ctx, records...).FirstErr() == nil && isCommit {
		err := client.EndTransaction(ctx, kgo.TryCommit)
		if err == nil {
			return "committed", nil
		}
		if !errors.Is(err, kerr.OperationNotAttempted) {
			return "unknown", err
		}
	}
	return "aborted", client.EndTransaction(ctx, kgo.TryAbort)
}

func main() {
	client := newClient()
	input := bufio.NewScanner(os.Stdin)
	for input.Scan() {
		parts := strings.Split(input.Text(), " ")
		outcome, err := transact(client, parts[0], parts[1] == "commit", strings.Split(parts[2], ","))
		if err != nil {
			client.Close()
			client = newClient()
		}
		fmt.Println(parts[0], outcome)
	}
	client.Close()
}
