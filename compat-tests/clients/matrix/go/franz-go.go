// franz-go, from 1.0 on.
package main

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const topicResource = 2

func connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(brokers...), kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		panic(err)
	}
	return client
}

func produce(o order, p plan) error {
	acks := map[string]kgo.Acks{"0": kgo.NoAck(), "1": kgo.LeaderAck(), "all": kgo.AllISRAcks()}
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	options := []kgo.Opt{kgo.RequiredAcks(acks[p.acks]), kgo.ProducerBatchCompression(codecs[p.codec]), kgo.RecordPartitioner(kgo.ManualPartitioner())}
	if p.acks != "all" {
		options = append(options, kgo.DisableIdempotentWrite())
	}
	client := connect(options...)
	defer client.Close()
	return o.each(p, func(partition int32, value []byte) (int64, error) {
		record := &kgo.Record{Topic: p.topic, Partition: partition, Value: value}
		err := client.ProduceSync(context.Background(), record).FirstErr()
		return record.Offset, err
	})
}

func consume(o order, topic, group string) error {
	client := connect(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.AutoCommitInterval(commitInterval),
		kgo.HeartbeatInterval(heartbeat), kgo.FetchMaxWait(heartbeat))
	defer client.Close()
	for o.Err() == nil {
		client.PollFetches(o).EachRecord(func(record *kgo.Record) { o.read(record.Value, int(record.Partition), record.Offset) })
	}
	return nil
}

func request(verb, name string) kmsg.Request {
	switch verb {
	case "create":
		return &kmsg.CreateTopicsRequest{TimeoutMillis: patienceMs, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 2, ReplicationFactor: 1}}}
	case "delete":
		return &kmsg.DeleteTopicsRequest{TimeoutMillis: patienceMs, TopicNames: []string{name}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}}
	case "widen":
		return &kmsg.CreatePartitionsRequest{TimeoutMillis: patienceMs, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 3}}}
	case "describe":
		return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
	case "alter":
		configs := []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: retentionKey, Value: &retention}}
		return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: topicResource, ResourceName: name, Configs: configs}}}
	case "config":
		return &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: topicResource, ResourceName: name, ConfigNames: []string{retentionKey}}}}
	case "groups":
		return &kmsg.ListGroupsRequest{}
	case "members":
		return &kmsg.DescribeGroupsRequest{Groups: []string{name}}
	}
	return &kmsg.OffsetFetchRequest{Group: name}
}

func call(o order, verb, name, _ string) (any, error) {
	client := connect()
	defer client.Close()
	response, err := client.Request(o, request(verb, name))
	if err != nil {
		return nil, err
	}
	var sum int64
	switch it := response.(type) {
	case *kmsg.CreateTopicsResponse:
		return "", kerr.ErrorForCode(it.Topics[0].ErrorCode)
	case *kmsg.DeleteTopicsResponse:
		return "", kerr.ErrorForCode(it.Topics[0].ErrorCode)
	case *kmsg.CreatePartitionsResponse:
		return "", kerr.ErrorForCode(it.Topics[0].ErrorCode)
	case *kmsg.IncrementalAlterConfigsResponse:
		return "", kerr.ErrorForCode(it.Resources[0].ErrorCode)
	case *kmsg.MetadataResponse:
		return len(it.Topics[0].Partitions), nil
	case *kmsg.DescribeConfigsResponse:
		if err := kerr.ErrorForCode(it.Resources[0].ErrorCode); err != nil {
			return nil, err
		}
		return *it.Resources[0].Configs[0].Value, nil
	case *kmsg.DescribeGroupsResponse:
		return len(it.Groups[0].Members), nil
	case *kmsg.ListGroupsResponse:
		for _, group := range it.Groups {
			if group.Group == name {
				sum++
			}
		}
	case *kmsg.OffsetFetchResponse:
		for _, topic := range it.Topics {
			for _, partition := range topic.Partitions {
				sum += partition.Offset
			}
		}
	}
	return sum, nil
}
