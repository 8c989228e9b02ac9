// franz-go's turns, one after the other: bench/transactions/work.ts describes its arguments and output.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const warmUp = time.Second

func number(text string) int {
	n, err := strconv.Atoi(text)
	must(err)
	return n
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func newClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options,
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.DefaultProduceTopic(os.Args[2]),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	)...)
	must(err)
	return client
}

func turns(write func(), length time.Duration) []string {
	took := []string{}
	start := time.Now()
	for end := start.Add(length); start.Before(end); {
		write()
		now := time.Now()
		took = append(took, strconv.FormatInt(now.Sub(start).Microseconds(), 10))
		start = now
	}
	return took
}

func main() {
	ctx := context.Background()
	plain := newClient()
	transactional := newClient(kgo.TransactionalID(os.Args[2]))
	partitions, seconds := number(os.Args[3]), number(os.Args[5])
	value := []byte(strings.Repeat("x", number(os.Args[4])))
	for _, text := range strings.Split(os.Args[6], ",") {
		size := number(text)
		// A record is the client's once it was given to it.
		records := func() []*kgo.Record {
			all := make([]*kgo.Record, size)
			for i := range all {
				all[i] = &kgo.Record{Partition: int32(i % partitions), Value: value}
			}
			return all
		}
		ways := []struct {
			name  string
			write func()
		}{
			{"plain", func() { must(plain.ProduceSync(ctx, records()...).FirstErr()) }},
			{"transaction", func() {
				must(transactional.BeginTransaction())
				must(transactional.ProduceSync(ctx, records()...).FirstErr())
				must(transactional.EndTransaction(ctx, kgo.TryCommit))
			}},
		}
		for _, way := range ways {
			turns(way.write, warmUp)
			took := turns(way.write, time.Duration(seconds)*time.Second)
			fmt.Println(way.name, size, strings.Join(took, " "))
		}
	}
	plain.Close()
	transactional.Close()
}
