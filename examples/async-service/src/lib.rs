//! A service that turns orders into invoices, once with a common mistake and once without.
#![cfg(unix)]

use std::error::Error;
use std::time::Duration;

use highwater::function::{Consumer, ConsumerRecord, Context, KafkaError, Producer, Record};
use madsim::rand::{Rng, thread_rng};

/// Writes the invoices and then commits their orders. A crash in between repeats them: at least once.
pub async fn billing(context: Context) -> Result<(), Box<dyn Error>> {
    let (mut consumer, producer) = connect(&context)?;
    while !context.is_stopping() {
        let orders = consumer.poll(Duration::from_secs(1)).await?;
        write_invoices(&producer, orders).await?;
        commit(&mut consumer).await?;
    }
    consumer.close().await;
    Ok(())
}

/// Commits the orders and then writes their invoices. A crash in between loses them.
pub async fn billing_with_early_commit(context: Context) -> Result<(), Box<dyn Error>> {
    let (mut consumer, producer) = connect(&context)?;
    while !context.is_stopping() {
        let orders = consumer.poll(Duration::from_secs(1)).await?;
        commit(&mut consumer).await?;
        write_invoices(&producer, orders).await?;
    }
    consumer.close().await;
    Ok(())
}

fn connect(context: &Context) -> Result<(Consumer, Producer), KafkaError> {
    let mut consumer = context.consumer(&[
        ("group.id", "billing"),
        ("auto.offset.reset", "earliest"),
        ("enable.auto.commit", "false"),
        ("session.timeout.ms", "10000"),
    ])?;
    consumer.subscribe(&["orders"])?;
    Ok((consumer, context.producer(&[("acks", "all")])?))
}

/// Prices all orders at once, each in a task, and waits until the cluster has acknowledged their invoices.
async fn write_invoices(producer: &Producer, orders: Vec<ConsumerRecord>) -> Result<(), Box<dyn Error>> {
    let tasks: Vec<_> = orders.into_iter().map(|order| madsim::task::spawn(price(order))).collect();
    let mut deliveries = Vec::new();
    for task in tasks {
        deliveries.push(producer.send(task.await?));
    }
    for delivery in deliveries {
        delivery.await?;
    }
    Ok(())
}

/// Stands for a call to another service.
async fn price(order: ConsumerRecord) -> Record {
    let delay = Duration::from_millis(thread_rng().gen_range(10..60));
    madsim::time::sleep(delay).await;
    let order = String::from_utf8_lossy(order.value.as_deref().unwrap_or_default());
    Record::to("invoices").value(format!(r#"{{"order": {order}, "total": 42}}"#))
}

/// Commits the polled orders. During a rebalance that fails, and their next owner reads them again.
async fn commit(consumer: &mut Consumer) -> Result<(), KafkaError> {
    consumer.commit().await.or_else(|error| match error.code() {
        Some("REBALANCE_IN_PROGRESS" | "ILLEGAL_GENERATION" | "UNKNOWN_MEMBER_ID") => Ok(()),
        _ => Err(error),
    })
}
