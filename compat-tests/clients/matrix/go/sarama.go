// sarama, from 1.19 on; scripts/clients.sh gives the import its path of that time.
package main

import (
	"os"
	"time"

	"github.com/IBM/sarama"
)

// It speaks the release that it is told, not the one that the broker offers.
func settings() *sarama.Config {
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	if release, err := sarama.ParseKafkaVersion(os.Args[2]); err == nil && !release.IsAtLeast(config.Version) {
		config.Version = release
	}
	config.Metadata.Retry.Max = 100
	config.Admin.Timeout = patienceMs * time.Millisecond
	return config
}

func produce(o order, p plan) error {
	config := settings()
	config.Producer.Return.Successes = true
	config.Producer.Retry.Max = 300
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.RequiredAcks = map[string]sarama.RequiredAcks{"0": 0, "1": 1, "all": -1}[p.acks]
	config.Producer.Compression = map[string]sarama.CompressionCodec{"gzip": 1, "snappy": 2, "lz4": 3, "zstd": 4}[p.codec]
	producer, err := sarama.NewSyncProducer(brokers, config)
	if err != nil {
		return err
	}
	defer producer.Close()
	return o.each(p, func(partition int32, value []byte) (int64, error) {
		_, offset, err := producer.SendMessage(&sarama.ProducerMessage{Topic: p.topic, Partition: partition, Value: sarama.ByteEncoder(value)})
		return offset, err
	})
}

func (order) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (order) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (o order) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		o.read(message.Value, int(message.Partition), message.Offset)
		session.MarkMessage(message, "")
	}
	return nil
}

func consume(o order, topic, group string) error {
	config := settings()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Group.Heartbeat.Interval = heartbeat
	member, err := sarama.NewConsumerGroup(brokers, group, config)
	if err != nil {
		return err
	}
	// It returns at each rebalance, and when its coordinator goes.
	for o.Err() == nil {
		if err := member.Consume(o, []string{topic}, o); err != nil {
			o.say("again", err)
			time.Sleep(heartbeat)
		}
	}
	return member.Close()
}

// What 1.19 has not.
type groupAdmin interface {
	DescribeTopics([]string) ([]*sarama.TopicMetadata, error)
	ListConsumerGroups() (map[string]string, error)
	DescribeConsumerGroups([]string) ([]*sarama.GroupDescription, error)
	ListConsumerGroupOffsets(string, map[string][]int32) (*sarama.OffsetFetchResponse, error)
}

func call(_ order, verb, name, topic string) (any, error) {
	admin, err := sarama.NewClusterAdmin(brokers, settings())
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	switch verb {
	case "create":
		return "", admin.CreateTopic(name, &sarama.TopicDetail{NumPartitions: 2, ReplicationFactor: 1}, false)
	case "delete":
		return "", admin.DeleteTopic(name)
	case "widen":
		return "", admin.CreatePartitions(name, 3, nil, false)
	case "alter":
		return "", admin.AlterConfig(sarama.TopicResource, name, map[string]*string{retentionKey: &retention}, false)
	case "config":
		entries, err := admin.DescribeConfig(sarama.ConfigResource{Type: sarama.TopicResource, Name: name, ConfigNames: []string{retentionKey}})
		if err != nil || len(entries) != 1 {
			return entries, err
		}
		return entries[0].Value, nil
	}
	if newer, ok := admin.(groupAdmin); ok {
		return callNewer(newer, verb, name, topic)
	}
	return nil, errLacks
}

func callNewer(admin groupAdmin, verb, name, topic string) (any, error) {
	switch verb {
	case "describe":
		topics, err := admin.DescribeTopics([]string{name})
		if err != nil {
			return nil, err
		}
		return len(topics[0].Partitions), nil
	case "groups":
		groups, err := admin.ListConsumerGroups()
		if _, listed := groups[name]; listed {
			return 1, err
		}
		return 0, err
	case "members":
		groups, err := admin.DescribeConsumerGroups([]string{name})
		if err != nil {
			return nil, err
		}
		return len(groups[0].Members), nil
	}
	offsets, err := admin.ListConsumerGroupOffsets(name, map[string][]int32{topic: {0, 1}})
	if err != nil {
		return nil, err
	}
	return offsets.GetBlock(topic, 0).Offset + offsets.GetBlock(topic, 1).Offset, nil
}
