// kafka-go: what 0.3 and 0.4 share.
package main

import (
	"context"

	"github.com/segmentio/kafka-go"
)

func produce(o order, p plan) error {
	// Its balancers go by the key.
	writer := newWriter(p, kafka.BalancerFunc(func(message kafka.Message, _ ...int) int { return int(message.Key[0]) }))
	defer writer.Close()
	return o.each(p, func(partition int32, value []byte) (int64, error) {
		return -1, writer.WriteMessages(context.Background(), kafka.Message{Key: []byte{byte(partition)}, Value: value})
	})
}

func consume(o order, topic, group string) error {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: brokers, Topic: topic, GroupID: group, MinBytes: 1, MaxBytes: 1 << 20,
		MaxWait: 2 * heartbeat, CommitInterval: commitInterval, HeartbeatInterval: heartbeat,
	})
	for o.Err() == nil {
		if message, err := reader.ReadMessage(o); err == nil {
			o.read(message.Value, message.Partition, message.Offset)
		}
	}
	return reader.Close()
}
