package main

import (
	"fmt"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/gzip"
	"github.com/segmentio/kafka-go/lz4"
	"github.com/segmentio/kafka-go/snappy"
)

func newWriter(p plan, balancer kafka.Balancer) *kafka.Writer {
	codecs := map[string]kafka.CompressionCodec{"gzip": gzip.NewCompressionCodec(), "snappy": snappy.NewCompressionCodec(), "lz4": lz4.NewCompressionCodec()}
	return kafka.NewWriter(kafka.WriterConfig{
		Brokers: brokers, Topic: p.topic, Balancer: balancer, BatchSize: 1, MaxAttempts: 100,
		RequiredAcks: map[string]int{"1": 1, "all": -1}[p.acks], CompressionCodec: codecs[p.codec],
	})
}

func call(_ order, verb, name, _ string) (any, error) {
	first, err := kafka.Dial("tcp", brokers[0])
	if err != nil {
		return nil, err
	}
	defer first.Close()
	address, err := first.Controller()
	if err != nil {
		return nil, err
	}
	controller, err := kafka.Dial("tcp", fmt.Sprintf("%s:%d", address.Host, address.Port))
	if err != nil {
		return nil, err
	}
	defer controller.Close()
	if err := controller.SetDeadline(time.Now().Add(patienceMs * time.Millisecond)); err != nil {
		return nil, err
	}
	switch verb {
	case "create":
		return "", controller.CreateTopics(kafka.TopicConfig{Topic: name, NumPartitions: 2, ReplicationFactor: 1})
	case "delete":
		return "", controller.DeleteTopics(name)
	case "describe":
		partitions, err := controller.ReadPartitions(name)
		return len(partitions), err
	}
	return nil, errLacks
}
