//! Runs each seed twice and checks that both runs produce the same events in the same order.

use std::process::Command;

fn simulate(seed: u64) -> String {
    run(&format!("one --scenario raft --seed {seed} --seconds 10"))
}

fn run(arguments: &str) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_trioxide-sim"))
        .args(arguments.split(' '))
        .output()
        .expect("the program starts");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{text}{}", String::from_utf8_lossy(&output.stderr));
    text
}

#[test]
fn two_runs_with_the_same_seed_have_the_same_trace() {
    for seed in 1..=3 {
        let first = simulate(seed);
        assert!(first.contains("trace="), "{first}");
        assert_eq!(first, simulate(seed));
    }
}

#[test]
fn another_seed_has_another_trace() {
    let trace = |seed| simulate(seed).split("trace=").nth(1).map(str::to_owned);
    assert_ne!(trace(1), trace(2));
}

#[test]
fn a_whole_cluster_survives_power_cuts_and_repeats_its_trace() {
    let arguments = "one --scenario cluster --seed 1 --seconds 3 --faults power-cut";
    let first = run(arguments);
    for event in ["PowerCut=", "CheckedReplicas=", "CheckedLeaks=", "CheckedRows="] {
        assert!(first.contains(event), "{first}");
    }
    assert_eq!(first, run(arguments));
}

#[test]
fn the_options_for_debugging_do_not_change_the_addresses_of_allocations() {
    let arguments = "one --scenario raft --seed 4 --seconds 5";
    let plain = run(arguments);
    assert!(plain.contains("trace="), "{plain}");
    let with_options = format!("{arguments} --log info --trace /dev/null --history /dev/null");
    assert_eq!(plain, run(&with_options));
}
