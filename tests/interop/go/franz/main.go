// Command franz runs the interoperability tests with franz-go.
package main

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	. "highwater/clients/suite"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	ctx   = context.Background()
	admin = kadm.NewClient(client())
)

func client(options ...kgo.Opt) *kgo.Client {
	return Must(kgo.NewClient(append(options, kgo.SeedBrokers(Brokers...))...))
}

func create(name string, partitions int32, config map[string]*string) string {
	name = "franz-" + name
	created := Must(admin.CreateTopic(ctx, partitions, 3, config, name))
	Ok(created.Err)
	AwaitTopic(name)
	return name
}

// Topic settings that retain the tests' messages with timestamps from 2023.
var retainForever = map[string]*string{"retention.ms": kadm.StringPtr("-1")}

func member(topic, group string, options ...kgo.Opt) *kgo.Client {
	start := kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())
	return client(append(options, kgo.ConsumeTopics(topic), kgo.ConsumerGroup("franz-"+group), start)...)
}

func send(producer *kgo.Client, topic string, values ...string) {
	for _, value := range values {
		Ok(producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	}
}

// read polls until it has count records.
func read(consumer *kgo.Client, count int) (records []*kgo.Record) {
	limit, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for len(records) < count {
		fetches := consumer.PollRecords(limit, count-len(records))
		Ok(fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

func values(records []*kgo.Record) (values []string) {
	for _, record := range records {
		values = append(values, string(record.Value))
	}
	return values
}

func forms() {
	topic := create("forms", 1, retainForever)
	type message struct {
		key, value, header string
		at                 int64
	}
	var sent, found []message
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	for at, acks := range []kgo.Acks{kgo.NoAck(), kgo.LeaderAck(), kgo.AllISRAcks()} {
		for name, codec := range codecs {
			options := []kgo.Opt{kgo.RequiredAcks(acks), kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(20 * time.Millisecond)}
			if at < 2 {
				options = append(options, kgo.DisableIdempotentWrite())
			}
			producer := client(options...)
			for number := range 20 {
				each := message{fmt.Sprint(number), fmt.Sprintf("%d %s %0200d", at, name, number), name, 1_700_000_000_000 + int64(len(sent))}
				headers := []kgo.RecordHeader{{Key: "codec", Value: []byte(name)}}
				record := kgo.Record{Topic: topic, Key: []byte(each.key), Value: []byte(each.value), Headers: headers, Timestamp: time.UnixMilli(each.at)}
				producer.Produce(ctx, &record, nil)
				sent = append(sent, each)
			}
			Ok(producer.Flush(ctx))
			producer.Close()
		}
	}
	consumer := member(topic, "forms")
	defer consumer.Close()
	for _, r := range read(consumer, len(sent)) {
		found = append(found, message{string(r.Key), string(r.Value), string(r.Headers[0].Value), r.Timestamp.UnixMilli()})
	}
	// Messages with acks=0 are not awaited, so later ones may overtake them.
	slices.SortFunc(found, func(a, b message) int { return int(a.at - b.at) })
	Equal(found, sent)
}

func tooLarge() {
	topic := create("small", 1, map[string]*string{"max.message.bytes": kadm.StringPtr("1000")})
	producer := client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer producer.Close()
	record := kgo.Record{Topic: topic, Value: make([]byte, 2000)}
	ExpectError(producer.ProduceSync(ctx, &record).FirstErr(), "MESSAGE_TOO_LARGE")
}

func group() {
	topic := create("group", 4, nil)
	var counts [2]atomic.Int64
	join := func(at int) *kgo.Client {
		assigned := func(_ context.Context, _ *kgo.Client, now map[string][]int32) { counts[at].Add(int64(len(now[topic]))) }
		revoked := func(_ context.Context, _ *kgo.Client, now map[string][]int32) {
			counts[at].Add(-int64(len(now[topic])))
		}
		return member(topic, "group", kgo.DisableAutoCommit(), kgo.OnPartitionsAssigned(assigned), kgo.OnPartitionsRevoked(revoked))
	}
	first := join(0)
	Until(func() bool { return counts[0].Load() == 4 })
	second := join(1)
	Until(func() bool { return counts[0].Load() == 2 && counts[1].Load() == 2 })
	described := Must(admin.DescribeGroups(ctx, "franz-group"))["franz-group"]
	Equal([]any{described.State, len(described.Members)}, []any{"Stable", 2})
	second.Close()
	Until(func() bool { return counts[0].Load() == 4 })
	for number := range 100 {
		send(first, topic, fmt.Sprint(number))
	}
	read(first, 100)
	Ok(first.CommitUncommittedOffsets(ctx))
	first.Close()
	successor := member(topic, "group")
	defer successor.Close()
	send(successor, topic, "later")
	Equal(values(read(successor, 1)), []string{"later"})
}

func transactions() {
	source, target := create("source", 1, nil), create("target", 1, nil)
	start := kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())
	options := []kgo.Opt{kgo.SeedBrokers(Brokers...), kgo.TransactionalID("franz"), kgo.ConsumeTopics(source), kgo.ConsumerGroup("franz-transactions"), start}
	session := Must(kgo.NewGroupTransactSession(append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))...))
	defer session.Close()
	producer := client()
	defer producer.Close()
	send(producer, source, "1", "2", "3")
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		// Records read in an aborted transaction are delivered again.
		for count := 0; count < 3; {
			fetches := session.PollFetches(ctx)
			Ok(fetches.Err())
			count += fetches.NumRecords()
		}
		Ok(session.Begin())
		value := map[kgo.TransactionEndTry]string{kgo.TryAbort: "aborted", kgo.TryCommit: "committed"}[end]
		Ok(session.ProduceSync(ctx, &kgo.Record{Topic: target, Value: []byte(value)}).FirstErr())
		committed := Must(session.End(ctx, end))
		Equal(committed, end == kgo.TryCommit)
	}
	Until(func() bool {
		offset, exists := Must(admin.FetchOffsets(ctx, "franz-transactions")).Lookup(source, 0)
		return exists && offset.At == 3
	})
	committedReader := member(target, "committed", kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer committedReader.Close()
	Equal(values(read(committedReader, 1)), []string{"committed"})
	uncommittedReader := member(target, "uncommitted")
	defer uncommittedReader.Close()
	Equal(values(read(uncommittedReader, 2)), []string{"aborted", "committed"})
}

func topics() {
	topic := create("admin", 2, map[string]*string{"retention.ms": kadm.StringPtr("1234567")})
	_, err := admin.CreateTopic(ctx, 1, 3, nil, topic)
	ExpectError(err, "TOPIC_ALREADY_EXISTS")
	_, err = admin.CreateTopic(ctx, 1, 9, nil, "many")
	ExpectError(err, "INVALID_REPLICATION_FACTOR")
	_, err = admin.CreateTopic(ctx, 1, 3, map[string]*string{"retention.ms": kadm.StringPtr("soon")}, "wrong")
	ExpectError(err, "INVALID_CONFIG")
	retention := func() string {
		config := Must(Must(admin.DescribeTopicConfigs(ctx, topic)).On(topic, nil))
		at := slices.IndexFunc(config.Configs, func(each kadm.Config) bool { return each.Key == "retention.ms" })
		return config.Configs[at].MaybeValue()
	}
	Equal(retention(), "1234567")
	change := kadm.AlterConfig{Op: kadm.SetConfig, Name: "retention.ms", Value: kadm.StringPtr("7654321")}
	Ok(Must(Must(admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, topic)).On(topic, nil)).Err)
	Until(func() bool { return retention() == "7654321" })
	Ok(Must(admin.UpdatePartitions(ctx, 5, topic)).Error())
	Until(func() bool { return len(Must(admin.ListTopics(ctx, topic))[topic].Partitions) == 5 })
	Ok(Must(admin.DeleteTopic(ctx, topic)).Err)
	Until(func() bool { return !Must(admin.ListTopics(ctx)).Has(topic) })
}

func offsets() {
	topic := create("offsets", 1, retainForever)
	producer := client()
	defer producer.Close()
	for number := range 10 {
		at := time.UnixMilli(1_700_000_000_000 + 1000*int64(number))
		Ok(producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("x"), Timestamp: at}).FirstErr())
	}
	offset := func(listed kadm.ListedOffsets, err error) int64 {
		found, _ := Must(listed, err).Lookup(topic, 0)
		Ok(found.Err)
		return found.Offset
	}
	Equal(offset(admin.ListOffsetsAfterMilli(ctx, 1_700_000_003_500, topic)), int64(4))
	Equal(offset(admin.ListMaxTimestampOffsets(ctx, topic)), int64(9))
	until := func(at int64) error {
		wanted := kadm.Offsets{}
		wanted.AddOffset(topic, 0, at, -1)
		return Must(admin.DeleteRecords(ctx, wanted)).Error()
	}
	Ok(until(6))
	Equal(offset(admin.ListStartOffsets(ctx, topic)), int64(6))
	Equal(offset(admin.ListEndOffsets(ctx, topic)), int64(10))
	ExpectError(until(99), "OFFSET_OUT_OF_RANGE")
}

func commits() {
	topic, group := create("commits", 1, nil), "franz-commits"
	wanted := kadm.Offsets{}
	wanted.AddOffset(topic, 0, 7, -1)
	Ok(Must(admin.CommitOffsets(ctx, group, wanted)).Error())
	offset, _ := Must(admin.FetchOffsets(ctx, group)).Lookup(topic, 0)
	Equal(offset.At, int64(7))
	Equal(slices.Contains(Must(admin.ListGroups(ctx)).Groups(), group), true)
	Ok(Must(admin.DeleteGroup(ctx, group)).Err)
	Equal(slices.Contains(Must(admin.ListGroups(ctx)).Groups(), group), false)
	_, err := admin.DeleteGroup(ctx, group)
	ExpectError(err, "GROUP_ID_NOT_FOUND")
}

func killed() {
	topic := create("killed", 1, map[string]*string{"min.insync.replicas": kadm.StringPtr("2")})
	leader := Must(admin.ListTopics(ctx, topic))[topic].Partitions[0].Leader
	producer := client()
	defer producer.Close()
	var sent []string
	errors := make(chan error, 2000)
	for number := range 2000 {
		sent = append(sent, fmt.Sprint(number))
		record := kgo.Record{Topic: topic, Value: []byte(sent[number])}
		producer.Produce(ctx, &record, func(_ *kgo.Record, err error) { errors <- err })
		if number == 1000 {
			Ok(<-errors)
			ControlBroker("kill", leader)
		}
	}
	for range 1999 {
		Ok(<-errors)
	}
	consumer := member(topic, "killed")
	defer consumer.Close()
	Equal(values(read(consumer, 2000)), sent)
	ControlBroker("start", leader)
}

func main() {
	Main(
		Test{Name: "messages arrive with each acks and compression", Run: forms},
		Test{Name: "an oversized message is rejected", Run: tooLarge},
		Test{Name: "a group shares partitions and resumes from its commit", Run: group},
		Test{Name: "transactions are atomic", Run: transactions},
		Test{Name: "topics are created, described, changed and deleted", Run: topics},
		Test{Name: "records are deleted, and offsets found by time", Run: offsets},
		Test{Name: "offsets of a group are changed, and deleted with it", Run: commits},
		Test{Name: "nothing acknowledged is lost or duplicated when the leader is killed", Run: killed},
	)
}
