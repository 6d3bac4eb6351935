// Package service has what the three copiers share.
package service

import (
	"context"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

const (
	Group          = "copier"
	From           = "orders"
	To             = "invoices"
	SessionTimeout = 10 * time.Second
	MaxBatch       = 500
)

var (
	Brokers         = strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")
	Transactional   = len(os.Args) > 1 && os.Args[1] == "txn"
	TransactionalID = Group + "-" + os.Getenv("HIGHWATER_INSTANCE")
	// Running ends at SIGTERM. Writes and commits do not use it, so that the last batch is finished.
	Running, _ = signal.NotifyContext(context.Background(), syscall.SIGTERM)
)

// Must ends the process at an error, without a commit.
func Must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
