// A group's member with franz-go, as it comes: main HOST:PORT,... TOPIC GROUP [BACKLOG_AS_JSON]. With a backlog, it reads that, and prints its
// figures as JSON. Without one, it goes on until it is killed, and prints each value on a line.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.ConsumeTopics(os.Args[2]),
		kgo.ConsumerGroup(os.Args[3]),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.WithHooks(&meter),
	)
	if err != nil {
		panic(err)
	}
	if len(os.Args) > 4 {
		readBacklog(client, os.Args[4])
		return
	}
	output := bufio.NewWriter(os.Stdout)
	for {
		client.PollFetches(context.Background()).EachRecord(func(record *kgo.Record) {
			fmt.Fprintln(output, string(record.Value))
		})
		output.Flush()
	}
}

func readBacklog(client *kgo.Client, description string) {
	var backlog struct {
		Records, Partitions, ValueBytes int
		LimitMs                         float64
	}
	if err := json.Unmarshal([]byte(description), &backlog); err != nil {
		panic(err)
	}
	records := 0
	nextOffsets := make([]int64, backlog.Partitions)
	check := func(record *kgo.Record) {
		if record.Offset != nextOffsets[record.Partition] || len(record.Value) != backlog.ValueBytes {
			panic("A record was skipped, repeated or cut short.")
		}
		nextOffsets[record.Partition]++
		records++
	}
	for records == 0 || (records < backlog.Records && time.Since(meter.start).Seconds()*1000 < backlog.LimitMs) {
		client.PollFetches(context.Background()).EachRecord(check)
	}
	json.NewEncoder(os.Stdout).Encode(map[string]any{
		"records":          records,
		"recordsPerSecond": float64(records) / time.Since(meter.start).Seconds(),
		"cpuNsPerRecord":   (cpuSeconds() - meter.cpu) * 1e9 / float64(records),
		"rssMiB":           usage().Maxrss / 1024,
		"timedFrom":        "first fetch",
	})
}

// firstFetch is a hook that notes the time and the CPU time of the first Fetch request.
type firstFetch struct {
	once  sync.Once
	start time.Time
	cpu   float64
}

const fetchAPIKey = 1

var meter firstFetch

func (f *firstFetch) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == fetchAPIKey {
		f.once.Do(func() { f.start, f.cpu = time.Now(), cpuSeconds() })
	}
}

func usage() *syscall.Rusage {
	var used syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &used)
	return &used
}

func cpuSeconds() float64 {
	used := usage()
	return float64(used.Utime.Nano()+used.Stime.Nano()) / 1e9
}
