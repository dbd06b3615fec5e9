package main

import (
	"errors"
	"time"

	"github.com/segmentio/kafka-go"
)

func newWriter(p plan, balancer kafka.Balancer) *kafka.Writer {
	return &kafka.Writer{
		Addr: kafka.TCP(brokers...), Topic: p.topic, Balancer: balancer, BatchSize: 1, MaxAttempts: 100,
		// The shared one knows of a new topic only after seconds.
		Transport:    &kafka.Transport{},
		RequiredAcks: map[string]kafka.RequiredAcks{"0": kafka.RequireNone, "1": kafka.RequireOne, "all": kafka.RequireAll}[p.acks],
		Compression:  map[string]kafka.Compression{"gzip": kafka.Gzip, "snappy": kafka.Snappy, "lz4": kafka.Lz4, "zstd": kafka.Zstd}[p.codec],
	}
}

// then takes the answer out of a response, if there is one.
func then[R any](response *R, err error) func(func(*R) (any, error)) (any, error) {
	return func(answer func(*R) (any, error)) (any, error) {
		if err != nil {
			return nil, err
		}
		return answer(response)
	}
}

func call(o order, verb, name, topic string) (any, error) {
	transport := &kafka.Transport{}
	defer transport.CloseIdleConnections()
	client := kafka.Client{Addr: kafka.TCP(brokers...), Timeout: patienceMs * time.Millisecond, Transport: transport}
	switch verb {
	case "create":
		request := kafka.CreateTopicsRequest{Topics: []kafka.TopicConfig{{Topic: name, NumPartitions: 2, ReplicationFactor: 1}}}
		return then(client.CreateTopics(o, &request))(func(it *kafka.CreateTopicsResponse) (any, error) { return "", it.Errors[name] })
	case "delete":
		request := kafka.DeleteTopicsRequest{Topics: []string{name}}
		return then(client.DeleteTopics(o, &request))(func(it *kafka.DeleteTopicsResponse) (any, error) { return "", it.Errors[name] })
	case "widen":
		request := kafka.CreatePartitionsRequest{Topics: []kafka.TopicPartitionsConfig{{Name: name, Count: 3}}}
		return then(client.CreatePartitions(o, &request))(func(it *kafka.CreatePartitionsResponse) (any, error) { return "", it.Errors[name] })
	case "describe":
		request := kafka.MetadataRequest{Topics: []string{name}}
		return then(client.Metadata(o, &request))(func(it *kafka.MetadataResponse) (any, error) { return len(it.Topics[0].Partitions), nil })
	case "alter":
		configs := []kafka.AlterConfigRequestConfig{{Name: retentionKey, Value: retention}}
		request := kafka.AlterConfigsRequest{Resources: []kafka.AlterConfigRequestResource{{ResourceType: kafka.ResourceTypeTopic, ResourceName: name, Configs: configs}}}
		return then(client.AlterConfigs(o, &request))(func(it *kafka.AlterConfigsResponse) (any, error) {
			return "", it.Errors[kafka.AlterConfigsResponseResource{Type: int8(kafka.ResourceTypeTopic), Name: name}]
		})
	case "config":
		request := kafka.DescribeConfigsRequest{Resources: []kafka.DescribeConfigRequestResource{{ResourceType: kafka.ResourceTypeTopic, ResourceName: name, ConfigNames: []string{retentionKey}}}}
		return then(client.DescribeConfigs(o, &request))(func(it *kafka.DescribeConfigsResponse) (any, error) {
			if it.Resources[0].Error != nil {
				return nil, it.Resources[0].Error
			}
			return it.Resources[0].ConfigEntries[0].ConfigValue, nil
		})
	case "groups":
		return then(client.ListGroups(o, &kafka.ListGroupsRequest{}))(func(it *kafka.ListGroupsResponse) (any, error) {
			for _, group := range it.Groups {
				if group.GroupID == name {
					return 1, nil
				}
			}
			return 0, it.Error
		})
	case "members":
		request := kafka.DescribeGroupsRequest{GroupIDs: []string{name}}
		return then(client.DescribeGroups(o, &request))(func(it *kafka.DescribeGroupsResponse) (any, error) {
			return len(it.Groups[0].Members), it.Groups[0].Error
		})
	}
	request := kafka.OffsetFetchRequest{GroupID: name, Topics: map[string][]int{topic: {0, 1}}}
	return then(client.OffsetFetch(o, &request))(func(it *kafka.OffsetFetchResponse) (any, error) {
		if len(it.Topics[topic]) != 2 {
			return nil, errors.Join(errors.New("no offsets"), it.Error)
		}
		return it.Topics[topic][0].CommittedOffset + it.Topics[topic][1].CommittedOffset, it.Error
	})
}
