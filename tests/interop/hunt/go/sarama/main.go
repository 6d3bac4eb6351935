// Copies orders to invoices with sarama: `plain` at least once, `txn` exactly once.
package main

import (
	"log"
	"sync"

	"github.com/IBM/sarama"

	"highwater/hunt/service"
)

func main() {
	producer, err := sarama.NewSyncProducer(service.Brokers, producerConfig())
	service.Must(err)
	group, err := sarama.NewConsumerGroup(service.Brokers, service.Group, consumerConfig())
	service.Must(err)
	go func() {
		// The group recovers from these by itself, or else Consume returns.
		for err := range group.Errors() {
			log.Println("group:", err)
		}
	}()
	handler := &copier{producer: producer}
	for service.Running.Err() == nil {
		if err := group.Consume(service.Running, []string{service.From}, handler); service.Running.Err() == nil {
			service.Must(err)
		}
	}
	service.Must(group.Close())
	service.Must(producer.Close())
}

func producerConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Net.MaxOpenRequests = 1
	if service.Transactional {
		config.Producer.Transaction.ID = service.TransactionalID
	}
	return config
}

func consumerConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Consumer.Return.Errors = true
	config.Consumer.Group.Session.Timeout = service.SessionTimeout
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	// Automatic commits cover only marked messages.
	config.Consumer.Offsets.AutoCommit.Enable = !service.Transactional
	return config
}

type copier struct {
	producer sarama.SyncProducer
	// Claims run in parallel, and a producer has one transaction at a time.
	transaction sync.Mutex
}

func (*copier) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*copier) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (c *copier) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case <-session.Context().Done():
			return nil
		case last, isOpen := <-claim.Messages():
			if !isOpen {
				return nil
			}
			results := []*sarama.ProducerMessage{invoice(last)}
			for range len(claim.Messages()) {
				last = <-claim.Messages()
				results = append(results, invoice(last))
			}
			if !service.Transactional {
				service.Must(c.send(results))
				session.MarkMessage(last, "")
			} else if err := c.transact(session, results, last); err != nil {
				// Returning ends the session, and the next one begins at the committed offsets.
				return err
			}
		}
	}
}

// transact returns an error if it has aborted the transaction.
func (c *copier) transact(session sarama.ConsumerGroupSession, results []*sarama.ProducerMessage, last *sarama.ConsumerMessage) error {
	c.transaction.Lock()
	defer c.transaction.Unlock()
	service.Must(c.producer.BeginTxn())
	err := c.send(results)
	if err == nil {
		member := sarama.NewConsumerGroupMetadataFromSession(session, service.Group, nil)
		err = c.producer.AddMessageToTxnWithGroupMetadata(last, member, nil)
	}
	if err == nil {
		err = c.producer.CommitTxn()
	}
	if err != nil {
		if c.producer.TxnStatus()&sarama.ProducerTxnFlagAbortableError == 0 {
			log.Fatal(err)
		}
		log.Println("aborting:", err)
		service.Must(c.producer.AbortTxn())
	}
	return err
}

// send returns the first error, since the text of the list only counts them.
func (c *copier) send(results []*sarama.ProducerMessage) error {
	err := c.producer.SendMessages(results)
	if failures, isList := err.(sarama.ProducerErrors); isList {
		return failures[0]
	}
	return err
}

func invoice(order *sarama.ConsumerMessage) *sarama.ProducerMessage {
	return &sarama.ProducerMessage{Topic: service.To, Key: sarama.ByteEncoder(order.Key), Value: sarama.ByteEncoder(order.Value)}
}
