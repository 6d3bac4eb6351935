//! The flags of `highwater test` that have a heading of their own in the help.

use std::path::PathBuf;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use scenario::format::broker_addresses;

use service_test::options::http::{Request, Stub, parse_request, parse_stub};
use service_test::options::input::parse_id;
use service_test::options::schemas::WireFormat;

#[derive(Args, Debug)]
#[command(next_help_heading = "Input")]
pub struct InputArgs {
    /// The text of each input, in which {message}, {uuid} or {number} is its id
    /// [default: {"id":"{message}","key":"{key}","amount":{number}}]
    ///
    /// {message} is a name such as shop-212. {key} is the key, {1..50} each of these numbers in turn, {uuid:LABEL} a
    /// further UUID, and {now} or {now_ms} the time. With several --from, TOPIC= before the argument limits this option
    /// and the next five to that topic.
    #[arg(long, value_name = "TEMPLATE", requires = "source")]
    pub value: Vec<String>,
    /// A file with one template for the input on each line, used in turn
    #[arg(long, value_name = "FILE", requires = "source")]
    pub values: Vec<String>,
    /// The key of each input, or '' for none [default: k0 to k11 in turn]
    #[arg(long, value_name = "TEMPLATE", requires = "source", conflicts_with = "request")]
    pub key: Vec<String>,
    /// A header of each input; may be repeated
    #[arg(long, value_name = "NAME=TEMPLATE", requires = "source")]
    pub header: Vec<String>,
    /// Encode the key like Kafka's serializer for string, int, long or double, or decode it from hex or base64
    #[arg(long, value_name = "FORMAT", requires = "key", conflicts_with = "request")]
    pub key_format: Vec<String>,
    /// The same for the value
    #[arg(long, value_name = "FORMAT", requires = "source", conflicts_with = "request")]
    pub value_format: Vec<String>,
    /// Where an input has its id: value, key, header:NAME, json:FIELD or regex:PATTERN [default: where its template
    /// has one]
    ///
    /// With this option, {uuid} or {number}, a result does not count for other inputs that it mentions. The same field
    /// decides, then one named like an id, then the key, then the first mention.
    #[arg(long, value_name = "ID", requires = "source", value_parser = parse_id)]
    pub id: Option<String>,
    /// Where a result has its input's id, if that is not found without help
    ///
    /// A line is a value, and the path of an HTTP call is its key.
    #[arg(long, value_name = "ID", requires = "source", value_parser = parse_id)]
    pub result_id: Option<String>,
    /// The first {number}; each further producer starts 10000000 higher [default: 7100000 for an id, or else 0]
    ///
    /// Ids below 1000000 need --result-id, since other numbers in a result may equal them.
    #[arg(long, value_name = "N", requires = "source", value_parser = clap::value_parser!(u64).range(1..=1_000_000_000))]
    pub first: Option<u64>,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "Connection")]
pub struct ConnectionArgs {
    /// A further address that leads to the brokers; may be repeated
    ///
    /// Usual ones need no option: kafka, broker, redpanda, kafka1, kafka-2, localhost and host.docker.internal, with
    /// ports such as 9092, 19092 and 29092.
    #[arg(long, value_name = "HOST:PORT", value_parser = parse_address, conflicts_with = "live")]
    pub broker_address: Vec<String>,
    /// Require a login with PLAIN or SCRAM, and add this user; may be repeated. A NAME alone takes its
    /// password from a line NAME:PASSWORD of the variable HIGHWATER_PASSWORDS
    ///
    /// The program must use SASL_PLAINTEXT. Reports hide the password; the saved scenario of a failure keeps it.
    #[arg(long, value_name = "NAME[:PASSWORD]")]
    pub user: Vec<String>,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "Schemas")]
pub struct SchemaArgs {
    /// Encode each input's JSON with this schema: .avsc, .proto, or .json for JSON Schema
    ///
    /// TYPE chooses among several messages, and TOPIC among several --from. Without --value, a template is derived
    /// and printed. Unions need no wrapper, fields with defaults may be left out, and times may be text.
    #[arg(long, value_name = "[TOPIC=]FILE[:TYPE]", requires = "from")]
    pub value_schema: Vec<String>,
    /// The same for the key
    #[arg(long, value_name = "[TOPIC=]FILE[:TYPE]", requires = "from")]
    pub key_schema: Vec<String>,
    /// Whether inputs begin with their schema's id [default: confluent; for Protobuf plain, unless there is
    /// --with schema-registry or --subject]
    ///
    /// confluent starts the built-in registry at localhost:8081 and schema-registry:8081, or at the address of --with
    /// schema-registry://HOST:PORT. The program gets SCHEMA_REGISTRY_URL.
    #[arg(long, value_name = "FORMAT", value_parser = wire_format())]
    pub wire_format: Option<WireFormat>,
    /// Read results in plain Avro or Protobuf as JSON, for --id json:FIELD
    ///
    /// Results in Confluent's wire format need no option.
    #[arg(long, value_name = "[TOPIC=]FILE[:TYPE]", requires = "to")]
    pub result_schema: Vec<String>,
    /// Register a schema first, for a program with auto.register.schemas=false; may be repeated
    #[arg(long, value_name = "SUBJECT=FILE[:TYPE]")]
    pub subject: Vec<String>,
    /// Also look here for imported .proto files and Avro's named types; may be repeated
    #[arg(long, value_name = "DIR")]
    pub schema_path: Vec<PathBuf>,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "Dependencies")]
pub struct DependencyArgs {
    /// Start postgres, redis, schema-registry or NAME=COMMAND first, in the same simulation; may be repeated
    ///
    /// Each is reached by its name and on localhost. postgres and redis are the installed servers with a fresh
    /// directory; the program gets DATABASE_URL, PG*, POSTGRES_*, DB_*, SPRING_DATASOURCE_* and REDIS_*, unless --env
    /// sets them. With [NAME=]postgres://USER:PASSWORD@HOST:PORT/DB?QUERY or redis://…, the simulated server takes these
    /// names; no real one is contacted. COMMAND runs in a shell, with the same variables, and must keep its data in
    /// $HIGHWATER_DIR to survive a kill. It is ready when it listens; a worker, 3 s after it connects; a migration,
    /// when it exits with 0.
    #[arg(long, value_name = "DEPENDENCY")]
    pub with: Vec<String>,
    /// Fill the first postgres from this SQL file or folder of migrations, once for all seeds; may be repeated
    #[arg(long, value_name = "FILE")]
    pub sql: Vec<PathBuf>,
    /// A shell command that prints one line for each result, such as a query with psql; may be repeated
    ///
    /// It runs at the start of each run and several times at its end, on the program's simulated host, with its variables and its
    /// $HIGHWATER_DIR, and must change nothing. It runs for each of the --instances if it names $HIGHWATER_DIR or
    /// $HIGHWATER_INSTANCE, or if there is no --with.
    #[arg(long, value_name = "COMMAND", requires = "source")]
    pub results: Vec<String>,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "HTTP")]
pub struct HttpArgs {
    /// Send HTTP requests to the program as its input, such as 'POST :8080/orders'
    ///
    /// The path is a template, --value is the body, and --header adds headers. No request is retried. One that gets a
    /// 2xx status needs its results; any other may have all of its results or none. After the faults, the program
    /// must accept requests again.
    #[arg(
        long,
        value_name = "METHOD :PORT/PATH",
        group = "source",
        conflicts_with_all = ["live", "ordered", "same_state", "warm_up"],
        value_parser = parse_request
    )]
    pub request: Option<Request>,
    /// Where a response has the id, if the program makes it: json:FIELD, header:Location, regex:PATTERN or value
    ///
    /// A request that is not accepted then has no id, and is not checked. So prefer an id in the request, if the
    /// results have any of its fields.
    #[arg(long, value_name = "ID", requires = "request", conflicts_with_all = ["id", "from"], value_parser = parse_id)]
    pub response_id: Option<String>,
    /// Answer the program's HTTP calls to this address, without TLS; may be repeated [default response: 200 {}]
    ///
    /// An example is 'payments:8080 201 {"ok":true}'. With --to http://HOST:PORT[/PATH], which implies a stub, the calls
    /// at or below that path are results. Calls with the same path and Idempotency-Key count once.
    #[arg(long, value_name = "HOST:PORT [STATUS [BODY]]", conflicts_with = "live", value_parser = parse_stub)]
    pub stub: Vec<Stub>,
}

fn parse_address(text: &str) -> Result<String, &'static str> {
    broker_addresses::parse(text).map(|_| text.to_owned())
}

fn wire_format() -> impl TypedValueParser<Value = WireFormat> {
    let parse = |name: String| if name == "plain" { WireFormat::Plain } else { WireFormat::Confluent };
    PossibleValuesParser::new(["confluent", "plain"]).map(parse)
}
