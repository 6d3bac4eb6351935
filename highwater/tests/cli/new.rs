//! The starter scenarios of `highwater new`.

mod tests {
    use crate::project::Project;

    fn faults() -> Vec<String> {
        let cli = highwater::cli::command();
        let mut options = cli.find_subcommand("new").unwrap().get_arguments();
        let values = options.find(|option| option.get_id() == "fault").unwrap().get_possible_values();
        assert!(values.len() >= 4, "{values:?}");
        values.iter().map(|value| value.get_name().to_owned()).collect()
    }

    #[test]
    #[ignore = "slow: cargo slow-tests"]
    fn the_recommended_search_passes() {
        let project = Project::with(&[]);
        let printed = project.highwater("new my.json");
        let search = printed.stdout.lines().last().unwrap().trim();
        let fewer_plans = crate::sweeps::size(" --faults cut --repairs settled", "");
        project.highwater(&format!("{search}{fewer_plans}")).assert(0, &["survives all"]);
    }

    #[test]
    #[ignore = "slow: cargo slow-tests"]
    fn every_generated_scenario_passes() {
        for (brokers, controllers) in [(2, 1), (3, 1), (5, 3)] {
            for fault in faults() {
                let project = Project::with(&[]);
                let new =
                    format!("new my.json --brokers {brokers} --controllers {controllers} --fault {fault}");
                project.highwater(&new).assert(0, &[]);
                project.highwater("run my.json --seed 1 -q").assert(0, &["PASS"]);
            }
        }
    }
}
