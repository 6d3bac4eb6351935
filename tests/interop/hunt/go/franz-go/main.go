// Copies orders to invoices with franz-go: `plain` at least once, `txn` exactly once.
package main

import (
	"context"
	"errors"
	"log"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"highwater/hunt/service"
)

func main() {
	options := []kgo.Opt{
		kgo.SeedBrokers(service.Brokers...),
		kgo.ConsumerGroup(service.Group),
		kgo.ConsumeTopics(service.From),
		kgo.SessionTimeout(service.SessionTimeout),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}
	if service.Transactional {
		transact(options)
	} else {
		plain(options)
	}
}

func plain(options []kgo.Opt) {
	client, err := kgo.NewClient(append(options, kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll())...)
	service.Must(err)
	defer client.CloseAllowingRebalance()
	for {
		fetches := client.PollRecords(service.Running, service.MaxBatch)
		if service.Running.Err() != nil {
			return
		}
		service.Must(client.ProduceSync(context.Background(), invoices(fetches)...).FirstErr())
		if err := client.CommitUncommittedOffsets(context.Background()); isRebalance(err) {
			log.Println("commit:", err)
		} else {
			service.Must(err)
		}
		client.AllowRebalance()
	}
}

func transact(options []kgo.Opt) {
	session, err := kgo.NewGroupTransactSession(append(options, kgo.TransactionalID(service.TransactionalID))...)
	service.Must(err)
	defer session.Close()
	// This aborts the transaction of a killed predecessor, whose offsets would block the first poll until it times out.
	_, _, err = session.Client().ProducerID(context.Background())
	service.Must(err)
	for {
		fetches := session.PollRecords(service.Running, service.MaxBatch)
		if service.Running.Err() != nil {
			return
		}
		results := invoices(fetches)
		service.Must(session.Begin())
		failure := session.ProduceSync(context.Background(), results...).FirstErr()
		if failure != nil {
			log.Println("aborting:", failure)
		}
		// After an abort, End goes back to the committed offsets.
		_, err := session.End(context.Background(), kgo.TransactionEndTry(failure == nil))
		service.Must(err)
	}
}

// invoices returns the results of a poll. It ends the process at an error that is not just informational.
func invoices(fetches kgo.Fetches) (results []*kgo.Record) {
	fetches.EachError(func(_ string, _ int32, err error) {
		if !errors.As(err, new(*kgo.ErrDataLoss)) && !errors.As(err, new(*kgo.ErrGroupSession)) {
			log.Fatal(err)
		}
		log.Println("poll:", err)
	})
	fetches.EachRecord(func(order *kgo.Record) {
		results = append(results, &kgo.Record{Topic: service.To, Key: order.Key, Value: order.Value})
	})
	return results
}

func isRebalance(err error) bool {
	return errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.UnknownMemberID)
}
