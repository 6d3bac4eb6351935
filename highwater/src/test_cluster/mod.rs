//! A cluster on real sockets, inside a test.

mod error;
mod report;

use std::fmt;
use std::path::Path;

use live::session::check::CheckOptions;
use live::session::{Session, SessionSpec};
use serde_json::{Value, json};
use server::ClusterSpec;

use crate::Report;
pub use error::{ClusterError, ClusterErrorKind};
pub use report::ClusterReport;

const DEFAULT_HISTORY_LIMIT: u64 = 128 << 20;

/// A Kafka cluster on free ports of this machine, for rdkafka or any other client. Its nodes are threads of this
/// process. Dropping it ends them and removes their files. If the process is killed, the files stay behind. Starting a
/// cluster raises the process's limit on open files.
///
/// ```
/// use highwater::{TestCluster, json};
///
/// let cluster = TestCluster::builder().topic("orders", 1, 3).start()?;
/// // Give this to your client, as `bootstrap.servers`.
/// assert!(cluster.bootstrap().starts_with("localhost:"));
///
/// let leader = cluster.leader("orders", 0);
/// cluster.step(json!({ "kill": { "leader_of": "orders-0" } }))?;
/// cluster.step(json!({ "expect": { "topic": "orders", "isr_size": 2 }, "within": "30s" }))?;
/// assert_ne!(cluster.leader("orders", 0), leader);
/// # Ok::<(), highwater::ClusterError>(())
/// ```
///
/// All methods block, and several threads may call them at once. In an async test, call a step that waits from
/// `spawn_blocking` if the clients' tasks must run meanwhile.
pub struct TestCluster {
    session: Session,
}

/// Configures a [`TestCluster`]. [`TestCluster::builder`] creates one.
#[derive(Clone, Debug)]
#[must_use]
pub struct TestClusterBuilder {
    brokers: u32,
    controllers: u32,
    settings: Vec<(String, String)>,
    topics: Vec<Value>,
    fast: bool,
    history_limit: u64,
}

impl TestClusterBuilder {
    /// Sets the number of brokers. The default is 3.
    pub fn brokers(mut self, count: u32) -> TestClusterBuilder {
        self.brokers = count;
        self
    }

    /// Sets the number of controllers. The default is 1.
    pub fn controllers(mut self, count: u32) -> TestClusterBuilder {
        self.controllers = count;
        self
    }

    /// Sets a key of `server.properties` on all nodes.
    pub fn set(mut self, name: &str, value: impl ToString) -> TestClusterBuilder {
        self.settings.push((name.to_owned(), value.to_string()));
        self
    }

    /// Adds a topic, which exists when [`start`](Self::start) returns.
    pub fn topic(mut self, name: &str, partitions: u32, replication_factor: u16) -> TestClusterBuilder {
        self.topics.push(topic(name, partitions, replication_factor));
        self
    }

    /// Uses Kafka's default timers, with which a failover takes 9 s, in place of those of `highwater up --fast`.
    pub fn default_timers(mut self) -> TestClusterBuilder {
        self.fast = false;
        self
    }

    /// Limits the memory for the clients' requests, which [`TestCluster::check`] needs. The default is 128 MiB, and 0
    /// records nothing.
    pub fn history_limit(mut self, bytes: u64) -> TestClusterBuilder {
        self.history_limit = bytes;
        self
    }

    /// Starts the nodes, and waits until they serve and the topics have all their replicas in sync.
    ///
    /// # Errors
    ///
    /// Fails if a count or a topic is invalid, if a setting is wrong or would have no effect, or if the system is out of
    /// ports, descriptors or threads.
    pub fn start(self) -> Result<TestCluster, ClusterError> {
        let cluster = ClusterSpec {
            brokers: Some(self.brokers),
            controllers: Some(self.controllers),
            settings: self.settings.into_iter().collect(),
            ..ClusterSpec::default()
        };
        if let Some(warning) = server::single::setting_warnings(&cluster.settings).into_iter().next() {
            return Err(ClusterError::from_start(warning));
        }
        let spec = SessionSpec {
            cluster,
            fast: self.fast,
            history_limit: self.history_limit,
            ..SessionSpec::default()
        };
        let cluster = TestCluster { session: Session::start(spec).map_err(ClusterError::from_start)? };
        cluster.session.wait_ready().map_err(ClusterError::from_start)?;
        self.topics.into_iter().try_for_each(|topic| cluster.create_topic_with(topic))?;
        Ok(cluster)
    }
}

impl TestCluster {
    /// Starts three brokers and a controller, with the short timers of `highwater up --fast`.
    ///
    /// # Errors
    ///
    /// See [`TestClusterBuilder::start`].
    pub fn start() -> Result<TestCluster, ClusterError> {
        TestCluster::builder().start()
    }

    /// Returns a builder with the defaults of [`TestCluster::start`].
    pub fn builder() -> TestClusterBuilder {
        TestClusterBuilder {
            brokers: 3,
            controllers: 1,
            settings: Vec::new(),
            topics: Vec::new(),
            fast: true,
            history_limit: DEFAULT_HISTORY_LIMIT,
        }
    }

    /// Returns the value for `bootstrap.servers`: the addresses of all brokers, separated by commas.
    pub fn bootstrap(&self) -> &str {
        self.session.bootstrap()
    }

    /// Returns the temporary directory, which has a subdirectory for each node.
    pub fn dir(&self) -> &Path {
        self.session.cluster().dir()
    }

    /// Creates a topic, and waits until all its replicas are in sync.
    ///
    /// # Errors
    ///
    /// Fails if the topic is invalid or exists, or if too few brokers are running.
    pub fn create_topic(
        &self,
        name: &str,
        partitions: u32,
        replication_factor: u16,
    ) -> Result<(), ClusterError> {
        self.create_topic_with(topic(name, partitions, replication_factor))
    }

    /// Like [`create_topic`](Self::create_topic), for a topic as a scenario writes it, with `config` or `assignment`.
    ///
    /// # Errors
    ///
    /// As for `create_topic`.
    pub fn create_topic_with(&self, topic: Value) -> Result<(), ClusterError> {
        self.session.create_topic(&topic.to_string()).map_err(ClusterError::from_step)
    }

    /// Runs a step of the scenario language, or an array of them. A step names a client by its `client.id`. Returns
    /// the response of `POST /v1/steps`, which `docs/reference/json.md` describes.
    ///
    /// # Errors
    ///
    /// Fails if a step is invalid, is not possible on real nodes or fails, or if an expectation does not hold.
    pub fn step(&self, step: Value) -> Result<Value, ClusterError> {
        self.session.step(&step.to_string()).map(|outcome| json!(outcome)).map_err(ClusterError::from_step)
    }

    /// Returns the nodes, topics, groups and faults, as `GET /v1/state` does.
    pub fn state(&self) -> Value {
        json!(self.session.state())
    }

    /// Returns the id of a partition's leader, or `None` if it has none or does not exist.
    pub fn leader(&self, topic: &str, partition: u32) -> Option<i32> {
        let state = self.state();
        let topic = state["topics"].as_array()?.iter().find(|known| known["name"] == topic)?;
        let partition =
            topic["partitions"].as_array()?.iter().find(|known| known["partition"] == partition)?;
        i32::try_from(partition["leader"].as_i64()?).ok().filter(|id| *id >= 0)
    }

    /// Checks everything that clients have done so far for lost acknowledged writes and duplicates.
    ///
    /// # Errors
    ///
    /// Fails if the clients' requests were not all recorded. A violation is not an error: it is in the report.
    pub fn check(&self) -> Result<ClusterReport, ClusterError> {
        self.check_with(json!({}))
    }

    /// Like [`check`](Self::check), with the options of `POST /v1/check` other than `html`, such as
    /// `json!({ "delivery": { "from": "orders", "to": "invoices" }, "within": "5s" })`.
    ///
    /// # Errors
    ///
    /// Also fails if the options are invalid.
    pub fn check_with(&self, options: Value) -> Result<ClusterReport, ClusterError> {
        let options = CheckOptions::parse(&options.to_string()).map_err(ClusterError::from_check)?;
        if options.html {
            return Err(ClusterError::no_page());
        }
        let outcome = self.session.check(&options).map_err(ClusterError::from_check)?;
        Ok(ClusterReport(Report::new(outcome.report)))
    }
}

impl Drop for TestCluster {
    fn drop(&mut self) {
        self.session.shutdown();
        self.session.cluster().close();
    }
}

impl fmt::Debug for TestCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TestCluster").field("bootstrap", &self.bootstrap()).finish_non_exhaustive()
    }
}

fn topic(name: &str, partitions: u32, replication_factor: u16) -> Value {
    json!({ "name": name, "partitions": partitions, "replication_factor": replication_factor })
}
