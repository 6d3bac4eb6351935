// Copies orders to invoices with kafka-go, at least once. Its Writer has neither idempotence nor transactions.
package main

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/segmentio/kafka-go"

	"highwater/hunt/service"
)

// How long a batch waits for more messages. With the Writer's default, each write would take a second.
const linger = 10 * time.Millisecond

func main() {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers:               service.Brokers,
		GroupID:               service.Group,
		Topic:                 service.From,
		SessionTimeout:        service.SessionTimeout,
		IsolationLevel:        kafka.ReadCommitted,
		WatchPartitionChanges: true,
		ErrorLogger:           log.Default(),
	})
	writer := &kafka.Writer{
		Addr:         kafka.TCP(service.Brokers...),
		Topic:        service.To,
		Balancer:     &kafka.Hash{},
		RequiredAcks: kafka.RequireAll,
		BatchTimeout: linger,
		ErrorLogger:  log.Default(),
	}
	for service.Running.Err() == nil {
		orders := fetch(reader)
		if len(orders) == 0 {
			continue
		}
		var results []kafka.Message
		for _, order := range orders {
			results = append(results, kafka.Message{Key: order.Key, Value: order.Value})
		}
		service.Must(writer.WriteMessages(context.Background(), results...))
		if err := reader.CommitMessages(context.Background(), orders...); isRebalance(err) {
			log.Println("commit:", err)
		} else {
			service.Must(err)
		}
	}
	service.Must(reader.Close())
	service.Must(writer.Close())
}

// fetch waits for a message or SIGTERM, and adds the messages that follow at once.
func fetch(reader *kafka.Reader) (orders []kafka.Message) {
	ctx := service.Running
	for len(orders) < service.MaxBatch {
		order, err := reader.FetchMessage(ctx)
		if err != nil && err == ctx.Err() {
			break
		}
		service.Must(err)
		if orders = append(orders, order); len(orders) == 1 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, linger)
			defer cancel()
		}
	}
	return orders
}

func isRebalance(err error) bool {
	return errors.Is(err, kafka.RebalanceInProgress) || errors.Is(err, kafka.IllegalGeneration) || errors.Is(err, kafka.UnknownMemberId)
}
