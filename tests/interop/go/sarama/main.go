// Command sarama runs the interoperability tests with sarama.
package main

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	. "highwater/clients/suite"

	"github.com/IBM/sarama"
)

var admin = Must(sarama.NewClusterAdmin(Brokers, settings()))

func settings() *sarama.Config {
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Producer.Return.Successes = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Enable = false
	return config
}

func create(name string, partitions int32, config map[string]*string) string {
	name = "sarama-" + name
	Ok(admin.CreateTopic(name, &sarama.TopicDetail{NumPartitions: partitions, ReplicationFactor: 3, ConfigEntries: config}, false))
	AwaitTopic(name)
	return name
}

// Topic settings that retain the tests' messages with timestamps from 2023.
var retainForever = map[string]*string{"retention.ms": text("-1")}

func text(value string) *string { return &value }

func send(topic string, values ...string) {
	producer := Must(sarama.NewSyncProducer(Brokers, settings()))
	defer producer.Close()
	for _, value := range values {
		Ok(producer.SendMessages([]*sarama.ProducerMessage{{Topic: topic, Value: sarama.StringEncoder(value)}}))
	}
}

// read returns the first count messages of partition 0.
func read(topic string, count int, config *sarama.Config) (messages []*sarama.ConsumerMessage) {
	consumer := Must(sarama.NewConsumer(Brokers, config))
	defer consumer.Close()
	partition := Must(consumer.ConsumePartition(topic, 0, sarama.OffsetOldest))
	defer partition.Close()
	limit := time.After(30 * time.Second)
	for len(messages) < count {
		select {
		case message := <-partition.Messages():
			messages = append(messages, message)
		case <-limit:
			panic(fmt.Sprintf("only %d of %d messages came", len(messages), count))
		}
	}
	return messages
}

func values(messages []*sarama.ConsumerMessage) (values []string) {
	for _, message := range messages {
		values = append(values, string(message.Value))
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
	for _, acks := range []sarama.RequiredAcks{sarama.NoResponse, sarama.WaitForLocal, sarama.WaitForAll} {
		for codec := sarama.CompressionNone; codec <= sarama.CompressionZSTD; codec++ {
			config := settings()
			config.Producer.RequiredAcks, config.Producer.Compression = acks, codec
			producer := Must(sarama.NewSyncProducer(Brokers, config))
			var batch []*sarama.ProducerMessage
			for number := range 20 {
				each := message{fmt.Sprint(number), fmt.Sprintf("%d %0200d", acks, number), codec.String(), 1_700_000_000_000 + int64(len(sent))}
				headers := []sarama.RecordHeader{{Key: []byte("codec"), Value: []byte(each.header)}}
				batch = append(batch, &sarama.ProducerMessage{
					Topic: topic, Key: sarama.StringEncoder(each.key), Value: sarama.StringEncoder(each.value),
					Headers: headers, Timestamp: time.UnixMilli(each.at),
				})
				sent = append(sent, each)
			}
			Ok(producer.SendMessages(batch))
			Ok(producer.Close())
		}
	}
	for _, m := range read(topic, len(sent), settings()) {
		found = append(found, message{string(m.Key), string(m.Value), string(m.Headers[0].Value), m.Timestamp.UnixMilli()})
	}
	// Messages with acks=0 are not awaited, so later ones may overtake them.
	slices.SortFunc(found, func(a, b message) int { return int(a.at - b.at) })
	Equal(found, sent)
}

func tooLarge() {
	topic := create("small", 1, map[string]*string{"max.message.bytes": text("1000")})
	producer := Must(sarama.NewSyncProducer(Brokers, settings()))
	defer producer.Close()
	_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.ByteEncoder(make([]byte, 2000))})
	ExpectError(err, "too large")
}

// member is a consumer group member that commits each message it reads.
type member struct {
	topic    string
	group    sarama.ConsumerGroup
	has      atomic.Int64
	messages chan string
	cancel   context.CancelFunc
	done     chan struct{}
}

func join(topic, group string) *member {
	ctx, cancel := context.WithCancel(context.Background())
	joined := &member{topic: topic, messages: make(chan string, 1000), cancel: cancel, done: make(chan struct{})}
	joined.group = Must(sarama.NewConsumerGroup(Brokers, group, settings()))
	go func() {
		defer close(joined.done)
		for ctx.Err() == nil {
			if err := joined.group.Consume(ctx, []string{topic}, joined); err != nil {
				fmt.Println("FAILED a member of a group:", err)
				return
			}
		}
	}()
	return joined
}

func (m *member) Setup(session sarama.ConsumerGroupSession) error {
	m.has.Store(int64(len(session.Claims()[m.topic])))
	return nil
}

func (m *member) Cleanup(session sarama.ConsumerGroupSession) error {
	m.has.Store(0)
	session.Commit()
	return nil
}

func (m *member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		session.MarkMessage(message, "")
		session.Commit()
		m.messages <- string(message.Value)
	}
	return nil
}

func (m *member) leave() {
	m.cancel()
	<-m.done
	Ok(m.group.Close())
}

func group() {
	topic := create("group", 4, nil)
	first := join(topic, "sarama-group")
	Until(func() bool { return first.has.Load() == 4 })
	second := join(topic, "sarama-group")
	Until(func() bool { return first.has.Load() == 2 && second.has.Load() == 2 })
	described := Must(admin.DescribeConsumerGroups([]string{"sarama-group"}))[0]
	Equal([]any{described.State, len(described.Members)}, []any{"Stable", 2})
	second.leave()
	Until(func() bool { return first.has.Load() == 4 })
	for number := range 100 {
		send(topic, fmt.Sprint(number))
	}
	// A rebalance may redeliver some messages.
	for all := map[string]bool{}; len(all) < 100; {
		all[<-first.messages] = true
	}
	first.leave()
	send(topic, "later")
	successor := join(topic, "sarama-group")
	defer successor.leave()
	Equal(<-successor.messages, "later")
}

func transactions() {
	source, target, group := create("source", 1, nil), create("target", 1, nil), "sarama-transactions"
	send(source, "1", "2", "3")
	config := settings()
	config.Producer.Idempotent, config.Producer.Transaction.ID = true, "sarama"
	config.Net.MaxOpenRequests = 1
	producer := Must(sarama.NewSyncProducer(Brokers, config))
	defer producer.Close()
	offsets := map[string][]*sarama.PartitionOffsetMetadata{source: {{Partition: 0, Offset: 3, LeaderEpoch: -1}}}
	committed := func() int64 {
		response := Must(admin.ListConsumerGroupOffsets(group, map[string][]int32{source: {0}}))
		return response.GetBlock(source, 0).Offset
	}
	for _, value := range []string{"aborted", "committed"} {
		Ok(producer.BeginTxn())
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: target, Value: sarama.StringEncoder(value)})
		Ok(err)
		Ok(producer.AddOffsetsToTxn(offsets, group))
		if value == "aborted" {
			Ok(producer.AbortTxn())
			Equal(committed(), int64(-1))
		} else {
			Ok(producer.CommitTxn())
			Until(func() bool { return committed() == 3 })
		}
	}
	Equal(values(read(target, 2, settings())), []string{"aborted", "committed"})
	readCommitted := settings()
	readCommitted.Consumer.IsolationLevel = sarama.ReadCommitted
	Equal(values(read(target, 1, readCommitted)), []string{"committed"})
}

func topics() {
	topic := create("admin", 2, map[string]*string{"retention.ms": text("1234567")})
	one := func(factor int16, config map[string]*string) *sarama.TopicDetail {
		return &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: factor, ConfigEntries: config}
	}
	ExpectError(admin.CreateTopic(topic, one(3, nil), false), "already exists")
	ExpectError(admin.CreateTopic("many", one(9, nil), false), "Replication-factor is invalid")
	ExpectError(admin.CreateTopic("wrong", one(3, map[string]*string{"retention.ms": text("soon")}), false), "onfiguration is invalid")
	retention := func() string {
		resource := sarama.ConfigResource{Type: sarama.TopicResource, Name: topic, ConfigNames: []string{"retention.ms"}}
		return Must(admin.DescribeConfig(resource))[0].Value
	}
	Equal(retention(), "1234567")
	change := map[string]sarama.IncrementalAlterConfigsEntry{
		"retention.ms": {Operation: sarama.IncrementalAlterConfigsOperationSet, Value: text("7654321")},
	}
	Ok(admin.IncrementalAlterConfig(sarama.TopicResource, topic, change, false))
	Until(func() bool { return retention() == "7654321" })
	Ok(admin.CreatePartitions(topic, 5, nil, false))
	Until(func() bool { return len(Must(admin.DescribeTopics([]string{topic}))[0].Partitions) == 5 })
	Ok(admin.DeleteTopic(topic))
	Until(func() bool { _, exists := Must(admin.ListTopics())[topic]; return !exists })
}

func offsets() {
	topic := create("offsets", 1, retainForever)
	producer := Must(sarama.NewSyncProducer(Brokers, settings()))
	defer producer.Close()
	for number := range 10 {
		at := time.UnixMilli(1_700_000_000_000 + 1000*int64(number))
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder("x"), Timestamp: at})
		Ok(err)
	}
	client := Must(sarama.NewClient(Brokers, settings()))
	defer client.Close()
	offset := func(at int64) int64 { return Must(client.GetOffset(topic, 0, at)) }
	Equal(offset(1_700_000_003_500), int64(4))
	Ok(admin.DeleteRecords(topic, map[int32]int64{0: 6}))
	Equal([]int64{offset(sarama.OffsetOldest), offset(sarama.OffsetNewest)}, []int64{6, 10})
	ExpectError(admin.DeleteRecords(topic, map[int32]int64{0: 99}), "outside the range")
}

func commits() {
	topic, group := create("commits", 1, nil), "sarama-commits"
	wanted := map[string]map[int32]sarama.OffsetAndMetadata{topic: {0: {Offset: 7, LeaderEpoch: -1, Metadata: "note"}}}
	Must(admin.AlterConsumerGroupOffsets(group, wanted, nil))
	found := Must(admin.ListConsumerGroupOffsets(group, map[string][]int32{topic: {0}})).GetBlock(topic, 0)
	Equal([]any{found.Offset, found.Metadata}, []any{int64(7), "note"})
	exists := func() bool { _, exists := Must(admin.ListConsumerGroups())[group]; return exists }
	Equal(exists(), true)
	Ok(admin.DeleteConsumerGroup(group))
	Equal(exists(), false)
}

func killed() {
	topic := create("killed", 1, map[string]*string{"min.insync.replicas": text("2")})
	leader := Must(admin.DescribeTopics([]string{topic}))[0].Partitions[0].Leader
	config := settings()
	config.Producer.Idempotent, config.Net.MaxOpenRequests = true, 1
	// A failover takes up to 9 s.
	config.Producer.Retry.Max = 300
	producer := Must(sarama.NewAsyncProducer(Brokers, config))
	var sent []string
	acknowledged := make(chan int, 2000)
	go func() {
		for number := range 2000 {
			if number == 1000 {
				<-acknowledged
				ControlBroker("kill", leader)
			}
			producer.Input() <- &sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(fmt.Sprint(number))}
		}
	}()
	for number := range 2000 {
		select {
		case <-producer.Successes():
		case err := <-producer.Errors():
			panic(err)
		}
		acknowledged <- number
		sent = append(sent, fmt.Sprint(number))
	}
	Ok(producer.Close())
	Equal(values(read(topic, 2000, settings())), sent)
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
