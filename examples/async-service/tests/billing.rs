//! Tests the service in a simulated cluster. `billing.json` has the cluster, the faults and the guarantee.
#![cfg(unix)]

use async_service::{billing, billing_with_early_commit};
use highwater::{Error, Scenario};

fn scenario() -> Result<Scenario, Error> {
    Scenario::from_file("tests/billing.json")
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn billing_loses_no_invoice() -> Result<(), Error> {
    scenario()?.function("billing", billing).sweep(1..=24)?.assert_passed();
    Ok(())
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn billing_loses_no_invoice_in_a_thousand_runs() -> Result<(), Error> {
    scenario()?.function("billing", billing).sweep(1..=1000)?.assert_passed();
    Ok(())
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_early_commit_loses_an_invoice() -> Result<(), Error> {
    let scenario = scenario()?.function("billing", billing_with_early_commit);
    for seed in 1..=50 {
        let report = scenario.clone().seed(seed).run()?;
        if !report.passed() {
            println!("{report}");
            assert_eq!(report.violations()[0].name, "missing-result");
            return Ok(());
        }
    }
    panic!("no seed has found the early commit");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_seed_repeats_its_run() -> Result<(), Error> {
    let scenario = scenario()?.function("billing", billing);
    let digest = |seed| Ok::<_, Error>(scenario.clone().seed(seed).run()?.digest().to_owned());
    assert_eq!(digest(7)?, digest(7)?);
    assert_ne!(digest(7)?, digest(8)?);
    Ok(())
}
