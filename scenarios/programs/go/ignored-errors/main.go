// Ignored-errors loses orders: Flush also returns when a record has failed, and nothing reads the result.
//
//	go build -o bin/ ./... && highwater test --from orders --to invoices -- bin/ignored-errors
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func invoice(record *kgo.Record) *kgo.Record {
	var order struct {
		ID     string `json:"id"`
		Amount int    `json:"amount"`
	}
	if err := json.Unmarshal(record.Value, &order); err != nil {
		log.Fatal(err)
	}
	value := fmt.Appendf(nil, `{"order":%q,"cents":%d}`, order.ID, order.Amount*120)
	return &kgo.Record{Topic: "invoices", Key: record.Key, Value: value}
}

// checkFetchError exits unless an error is only informational. After any other, the client may skip the partition
// until it is restarted.
func checkFetchError(topic string, partition int32, err error) {
	log.Println(topic, partition, err)
	if !errors.As(err, new(*kgo.ErrDataLoss)) && !errors.As(err, new(*kgo.ErrGroupSession)) {
		os.Exit(1)
	}
}

func main() {
	servers := cmp.Or(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), "localhost:9092")
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(servers, ",")...),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.DisableAutoCommit(),
	)
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	for {
		fetches := client.PollFetches(ctx)
		fetches.EachError(checkFetchError)
		fetches.EachRecord(func(record *kgo.Record) { client.Produce(ctx, invoice(record), nil) })
		if err := client.Flush(ctx); err != nil {
			log.Fatal(err)
		}
		if err := client.CommitRecords(ctx, fetches.Records()...); err != nil {
			log.Println("commit:", err)
		}
	}
}
