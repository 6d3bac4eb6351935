//! `G0`, `G1c` and their `-realtime` variants: operations that depend on each other in a cycle.
//!
//! The names are Elle's. A cycle of only `ww` edges is `G0`, one with a `wr` edge is `G1c`, and one that
//! needs real-time edges gets the suffix `-realtime`. As in Elle, each kind is reported once per strongly
//! connected component, and not at all if a stronger kind was found there: `G0` implies all others, and `G1c`
//! and `G0-realtime` imply `G1c-realtime`. Process order is part of real-time order, so it has no variant of
//! its own.

use std::collections::{BTreeMap, BTreeSet};

use super::Case;
use super::analysis::Analysis;
use super::graph::{Components, Edge, Graph, REALTIME, Step, WR, WW};

/// Maximum number of edges of a component from which a short cycle is searched.
const MAX_START_EDGES: usize = 24;

/// Returns the cycles to report, by anomaly name.
pub fn find(analysis: &Analysis<'_>, ww_deps: bool) -> Vec<(&'static str, Vec<Case>)> {
    let graph = Graph::new(analysis, ww_deps);
    if graph.is_empty() {
        let text = "No operation depends on another, so nothing could be checked.".to_owned();
        let any = analysis.completions().next();
        let any = any.map(|(at, _)| at).into_iter().collect();
        return vec![("empty-transaction-graph", vec![Case::new(text, any)])];
    }
    let full_components = graph.components(WW | WR | REALTIME);
    let mut search = Search { analysis, graph: &graph, full_components: &full_components };
    let mut implied = BTreeSet::new();
    let g0 = search.cycles(WW, WW, &implied, "sent");
    implied.extend(g0.iter().map(|(component, _)| *component));
    let g0_realtime = search.cycles(WW | REALTIME, WW, &implied, "sent");
    let g1c = search.cycles(WW | WR, WR, &implied, "wrote and read");
    implied.extend(g0_realtime.iter().chain(&g1c).map(|(component, _)| *component));
    let g1c_realtime = search.cycles(WW | WR | REALTIME, WR, &implied, "wrote and read");
    let named = [("G0", g0), ("G0-realtime", g0_realtime), ("G1c", g1c), ("G1c-realtime", g1c_realtime)];
    named.into_iter().map(|(name, found)| (name, found.into_iter().map(|(_, case)| case).collect())).collect()
}

struct Search<'a, 'h> {
    analysis: &'a Analysis<'h>,
    graph: &'a Graph,
    /// The components over all kinds of edges.
    full_components: &'a Components,
}

impl Search<'_, '_> {
    /// Finds one cycle in each component of the full graph that is not in `implied`. The cycle consists of
    /// edges of the kinds in `mask` and includes one of the kind `through`.
    fn cycles(&mut self, mask: u8, through: u8, implied: &BTreeSet<u32>, verb: &str) -> Vec<(u32, Case)> {
        let components = self.graph.components(mask);
        let mut found: BTreeMap<u32, Vec<Step>> = BTreeMap::new();
        for edges in self.graph.edges_within(&components, through, MAX_START_EDGES) {
            let Some((node, _)) = edges.first() else { continue };
            let component = self.full_components.component_of[*node as usize];
            if implied.contains(&component) {
                continue;
            }
            let cycles =
                edges.iter().filter_map(|(from, edge)| self.graph.cycle(&components, *from, *edge, mask));
            let Some(shortest) = cycles.min_by_key(Vec::len) else { continue };
            match found.get_mut(&component) {
                Some(known) if known.len() <= shortest.len() => {}
                Some(known) => *known = shortest,
                None => drop(found.insert(component, shortest)),
            }
        }
        found.into_iter().map(|(component, steps)| (component, self.describe_cycle(&steps, verb))).collect()
    }

    fn describe_cycle(&self, steps: &[Step], verb: &str) -> Case {
        let mut ops: Vec<usize> = steps.iter().map(|step| step.from).collect();
        ops.sort_unstable();
        ops.dedup();
        let name = |op: usize| format!("T{}", ops.binary_search(&op).map_or(0, |index| index + 1));
        let mut text = format!("{} operations {verb} in a cycle: ", ops.len());
        let edges: Vec<String> = steps
            .iter()
            .map(|step| self.describe_edge(step.edge, &name(step.from), &name(step.to)))
            .collect();
        text.push_str(&edges.join("; "));
        text.push('.');
        Case::new(text, ops)
    }

    fn describe_edge(&self, edge: Edge, from: &str, to: &str) -> String {
        if edge.kind == REALTIME {
            return format!("{from} ended before {to} began");
        }
        let (value, key) = (edge.value, self.analysis.name(edge.key));
        match edge.kind {
            WR => format!("{to} polled {value} of key {key}, which {from} had sent"),
            _ => {
                let order = self.analysis.orders.get(&edge.key);
                let previous = order.and_then(|order| Some(order.values[order.index_of.get(&value)? - 1]));
                let before = previous.map_or(String::new(), |value| value.to_string());
                format!("{from} sent {before} to key {key}, directly before {value} of {to}")
            }
        }
    }
}
