// The franz-go client of the wide benchmark. examples/bench/cases/wide/client.rs describes its arguments and its input.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	ctx        = context.Background()
	connection []kgo.Opt
	codecs     = map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
)

type step struct {
	operation, topic, name string
	count, width           int
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func connect(more ...kgo.Opt) *kgo.Client {
	return must(kgo.NewClient(slices.Concat(connection, more)...))
}

func values(size int) [][]byte {
	numbers, pool := rand.New(rand.NewPCG(1, 1)), make([][]byte, 1000)
	for index := range pool {
		for len(pool[index]) < size {
			pool[index] = fmt.Appendf(pool[index], `{"id":%d,"event":"click","url":"/items/"}`, numbers.IntN(1<<30))
		}
		pool[index] = pool[index][:size]
	}
	return pool
}

func delivered(_ *kgo.Record, err error) { check(err) }

func (s step) produce() {
	client, pool := connect(kgo.ProducerBatchCompression(codecs[s.name])), values(s.width)
	defer client.Close()
	for index := range s.count {
		client.Produce(ctx, &kgo.Record{Topic: s.topic, Value: pool[index%len(pool)]}, delivered)
	}
	check(client.Flush(ctx))
}

func (s step) consume() {
	client := connect(kgo.ConsumerGroup(s.name), kgo.ConsumeTopics(s.topic))
	defer client.Close()
	left := s.count
	for left > 0 {
		fetches := client.PollFetches(ctx)
		check(fetches.Err())
		left -= fetches.NumRecords()
	}
	if left < 0 {
		check(errors.New("more records than were produced"))
	}
	check(client.CommitUncommittedOffsets(ctx))
}

func (s step) transact() {
	client := connect(kgo.TransactionalID(s.name), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	for range s.count {
		check(client.BeginTransaction())
		for index := range int32(s.width) {
			client.Produce(ctx, &kgo.Record{Topic: s.topic, Partition: index, Value: make([]byte, 100)}, delivered)
		}
		check(client.Flush(ctx))
		check(client.EndTransaction(ctx, kgo.TryCommit))
	}
}

func (s step) join() {
	assigned := make(chan struct{}, 1)
	onAssigned := kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { assigned <- struct{}{} })
	client := connect(kgo.ConsumerGroup(s.name), kgo.ConsumeTopics(s.topic), onAssigned)
	<-assigned
	client.Close()
}

func (s step) ask(client *kgo.Client, turn int) {
	admin, topics := kadm.NewClient(client), make([]string, s.width)
	for index := range topics {
		topics[index] = fmt.Sprint(s.topic, "-", index)
	}
	switch s.operation {
	case "join":
		s.join()
	case "commit":
		var offsets kadm.Offsets
		for index := range int32(s.width) {
			offsets.AddOffset(s.topic, index, int64(turn), -1)
		}
		check(admin.CommitAllOffsets(ctx, s.name, offsets))
	case "list-offsets":
		check(must(admin.ListOffsetsAfterMilli(ctx, 1, s.topic)).Error())
	case "fetch-offsets":
		check(must(admin.FetchOffsets(ctx, s.name)).Error())
	case "describe-group":
		check(must(admin.DescribeGroups(ctx, s.name)).Error())
	case "describe-topics":
		// kadm would answer from the client's cache.
		request := kmsg.NewPtrMetadataRequest()
		for _, topic := range topics {
			request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: new(topic)})
		}
		for _, topic := range must(request.RequestWith(ctx, client)).Topics {
			check(kerr.ErrorForCode(topic.ErrorCode))
		}
	case "describe-configs":
		for _, described := range must(admin.DescribeTopicConfigs(ctx, topics...)) {
			check(described.Err)
		}
	case "alter-configs":
		change := []kadm.AlterConfig{{Name: "retention.ms", Value: new(fmt.Sprint("60480000", turn%10))}}
		for _, altered := range must(admin.AlterTopicConfigs(ctx, change, topics...)) {
			check(altered.Err)
		}
	default:
		log.Fatal("unknown operation ", s.operation)
	}
}

func main() {
	connection = append(connection, kgo.SeedBrokers(os.Args[1]))
	if len(os.Args) > 2 {
		config := &tls.Config{RootCAs: x509.NewCertPool()}
		config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(os.Args[2])))
		connection = append(connection, kgo.DialTLSConfig(config))
	}
	client := connect()
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var s step
		must(fmt.Sscan(input.Text(), &s.operation, &s.topic, &s.count, &s.width, &s.name))
		switch s.operation {
		case "produce":
			s.produce()
		case "consume":
			s.consume()
		case "transact":
			s.transact()
		default:
			for turn := range s.count {
				s.ask(client, turn)
			}
		}
		fmt.Println("step done")
	}
}
