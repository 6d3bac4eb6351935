//! The key `security` of a cluster, and the keys `user` and `password` of clients and commands. They expand to Kafka's
//! settings.

use std::sync::{Arc, OnceLock};

use wire::security::scram::{Credential, Hash, MIN_ITERATIONS};
use wire::security::{Login, Mechanism, Secret, jaas};
use wire::sorted::SortedMap;

use super::acls::{self, Authorization};
use crate::diagnostic::Diagnostic;
use crate::syntax::nearest::suggestion;
use crate::syntax::read;
use crate::syntax::schema::{Field, Object, ObjectId, Schema, opt};
use crate::syntax::tree::{Entry, Tree};
use crate::syntax::value_set::ValueSet;
use crate::{Client, ClientKind, Cluster};

/// The user of Highwater's own clients, and of commands that name no other.
pub const ADMIN_USER: &str = "admin";
/// The user as which brokers log in at each other.
pub const BROKER_USER: &str = "broker";
/// The user as which all nodes log in at controllers.
pub const NODE_USER: &str = "node";
/// The `user` of a client that does not log in.
const ANONYMOUS: &str = "ANONYMOUS";
const PROTOCOL: &str = "SASL_PLAINTEXT";
const PROTOCOL_MAP: &str = "listener.security.protocol.map";
/// Each SCRAM user costs milliseconds before a run starts.
const MAX_USERS: usize = 1000;

const MECHANISMS: ValueSet = ValueSet::short(|| Mechanism::ALL.map(Mechanism::name).to_vec());

pub(crate) const SECURITY: Schema = Schema::Object(&Object {
    id: ObjectId::Security,
    name: "the security of a cluster",
    doc: "With this key, all listeners require a SASL login. The users `admin`, `broker` and `node` always \
          exist. [Security](../security.md) explains them.",
    fields: &[
        opt(
            "mechanism",
            Schema::Either(
                &[Schema::Text, Schema::List(&Schema::Text)],
                "a mechanism or a list of mechanisms",
            ),
            "The SASL mechanism that clients and brokers log in with. With a list, brokers accept every \
             listed mechanism, and each login uses the first. Default: `\"SCRAM-SHA-256\"`.",
        )
        .with_values(&[MECHANISMS]),
        opt("users", Schema::Map(&Schema::Scalar), "The password of each user, by the user's name."),
        acls::AUTHORIZER,
        acls::ACLS,
    ],
});

pub(crate) const USER: Field = opt(
    "user",
    Schema::Text,
    "With `security`: the user that the client logs in as, or `\"ANONYMOUS\"` for no login. Producers, \
     consumers and transactional clients need this key. Default for other clients: the user `admin`.",
);

pub(crate) const PASSWORD: Field =
    opt("password", Schema::Scalar, "The password of `user`. Default: that user's password in `security`.");

/// The authentication of a cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct Security {
    pub mechanism: Mechanism,
    /// The further mechanisms that brokers accept.
    others: Vec<Mechanism>,
    /// `None` without an authorizer.
    pub authorization: Option<Authorization>,
    /// Shared by all copies of the scenario, so that a sweep derives each user's keys once.
    users: Arc<SortedMap<String, User>>,
}

#[derive(Debug)]
struct User {
    password: Secret,
    derived: OnceLock<(Login, Vec<Credential>)>,
}

impl PartialEq for User {
    fn eq(&self, other: &User) -> bool {
        self.password == other.password
    }
}

/// The keys `user` and `password`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserLogin {
    pub user: String,
    pub password: Option<Secret>,
}

impl Security {
    /// Parses the key `security` of a cluster.
    pub(crate) fn parse(cluster: &Tree) -> Result<Option<Security>, Diagnostic> {
        let Some(tree) = cluster.field("security") else { return Ok(None) };
        let all = tree.optional("mechanism", mechanisms)?.unwrap_or(vec![Mechanism::Scram(Hash::Sha256)]);
        let (mechanism, others) = (all[0], all[1..].to_vec());
        let user = |password: String| User { password: password.into(), derived: OnceLock::new() };
        let mut users = SortedMap::new();
        for name in [ADMIN_USER, BROKER_USER, NODE_USER] {
            users.insert(name.to_owned(), user(format!("{name}-secret")));
        }
        for (index, entry) in tree.field("users").map_or(&[][..], Tree::entries).iter().enumerate() {
            all.iter().try_for_each(|mechanism| check_user_name(entry, index, *mechanism))?;
            users.insert(entry.key.clone(), user(password(&entry.value)?));
        }
        Ok(Some(Security {
            mechanism,
            others,
            authorization: Authorization::parse(tree)?,
            users: Arc::new(users),
        }))
    }

    pub(crate) fn user_names(&self) -> impl Iterator<Item = &str> {
        self.users.keys().map(String::as_str)
    }

    /// Returns the name and the first password of each user.
    pub fn passwords(&self) -> impl Iterator<Item = (&str, &Secret)> {
        self.users.iter().map(|(name, user)| (name.as_str(), &user.password))
    }

    /// Returns the SCRAM credentials with which the cluster is formatted.
    pub fn credentials(&self) -> Vec<Credential> {
        let names = self.user_names().filter(|name| *name != NODE_USER);
        names.filter_map(|name| self.derived(name)).flat_map(|(_, credentials)| credentials.clone()).collect()
    }

    /// Returns the login of a user with the password that it has at the start.
    pub fn login(&self, name: &str) -> Option<&Login> {
        self.derived(name).map(|(login, _)| login)
    }

    fn derived(&self, name: &str) -> Option<&(Login, Vec<Credential>)> {
        let user = self.users.get(name)?;
        Some(user.derived.get_or_init(|| {
            let mut login = Login::new(self.mechanism, name, user.password.clone());
            // These credentials exist only in a simulation, where a random salt would prevent their reuse.
            let prepare =
                |login: &mut Login| login.prepare(format!("salt of {name}").as_bytes(), MIN_ITERATIONS);
            let others =
                self.others.iter().map(|other| prepare(&mut Login::new(*other, name, user.password.clone())));
            let credentials = [prepare(&mut login)].into_iter().chain(others).flatten().collect();
            (login, credentials)
        }))
    }

    /// Returns the settings with which a client logs in. `None` stands for the user `admin`.
    pub fn client_settings(&self, login: Option<&UserLogin>) -> SortedMap<String, String> {
        let (user, password) =
            login.map_or((ADMIN_USER, None), |login| (&login.user, login.password.as_ref()));
        let entry = match (password, self.login(user)) {
            _ if user == ANONYMOUS => return SortedMap::new(),
            (None, Some(login)) => login.jaas_entry(),
            _ => jaas::client_entry(self.mechanism, user, password.map_or("", Secret::expose)),
        };
        let settings = [
            ("security.protocol", PROTOCOL.to_owned()),
            ("sasl.mechanism", self.mechanism.name().to_owned()),
            ("sasl.jaas.config", entry),
        ];
        settings.map(|(name, value)| (name.to_owned(), value)).into()
    }

    /// Secures the listeners in a node's settings. `given` tells the settings of the scenario, which are kept.
    pub(crate) fn secure_node(&self, config: &mut SortedMap<String, String>, given: impl Fn(&str) -> bool) {
        if self.authorization.is_some() {
            Authorization::configure_node(config);
        }
        let mut added = Vec::new();
        if !["listeners", "advertised.listeners", "inter.broker.listener.name"].into_iter().any(&given) {
            added
                .push(("listeners".to_owned(), config["listeners"].replace("PLAINTEXT:", "SASL_PLAINTEXT:")));
            added.push(("security.inter.broker.protocol".to_owned(), PROTOCOL.to_owned()));
        }
        let listeners = added.first().map_or(&config["listeners"], |(_, listeners)| listeners).clone();
        let controllers: Vec<&str> = config["controller.listener.names"].split(',').map(str::trim).collect();
        let names = listeners.split(',').filter_map(|listener| Some(listener.trim().split_once("://")?.0));
        let brokers = names.filter(|name| !controllers.contains(name));
        let mut map = Vec::new();
        for (name, is_controller) in
            brokers.map(|name| (name, false)).chain(controllers.iter().map(|name| (*name, true)))
        {
            // Controllers cannot read SCRAM credentials before they have elected a leader.
            let (mechanism, user) =
                if is_controller { (Mechanism::Plain, NODE_USER) } else { (self.mechanism, BROKER_USER) };
            let prefix = format!("listener.name.{}", name.to_lowercase());
            let jaas_key = |mechanism: Mechanism| {
                format!("{prefix}.{}.sasl.jaas.config", mechanism.name().to_lowercase())
            };
            added.push((jaas_key(mechanism), self.listener_entry(mechanism, user)));
            let mut enabled = mechanism.name().to_owned();
            if mechanism != self.mechanism {
                // For commands with --bootstrap-controller.
                added.push((jaas_key(self.mechanism), jaas::entry(self.mechanism, &[])));
                enabled = format!("{enabled},{}", self.mechanism.name());
            }
            for &other in self.others.iter().filter(|_| !is_controller) {
                let entry = if other == Mechanism::Plain {
                    self.listener_entry(other, user)
                } else {
                    jaas::entry(other, &[])
                };
                added.push((jaas_key(other), entry));
                enabled = format!("{enabled},{}", other.name());
            }
            let key = if is_controller {
                format!("{prefix}.sasl.enabled.mechanisms")
            } else {
                "sasl.enabled.mechanisms".into()
            };
            added.push((key, enabled));
            map.push(format!("{name}:{PROTOCOL}"));
        }
        added.push((PROTOCOL_MAP.to_owned(), map.join(",")));
        added.push(("sasl.mechanism.inter.broker.protocol".to_owned(), self.mechanism.name().to_owned()));
        added.push(("sasl.mechanism.controller.protocol".to_owned(), Mechanism::Plain.name().to_owned()));
        for (name, value) in added.into_iter().filter(|(name, _)| !given(name)) {
            config.insert(name, value);
        }
    }

    /// Returns the JAAS entry of a listener at which nodes log in as `own`.
    fn listener_entry(&self, mechanism: Mechanism, own: &str) -> String {
        if mechanism != Mechanism::Plain {
            return self.login(own).expect("the users of nodes always exist").jaas_entry();
        }
        let accepts_all = self.mechanism == Mechanism::Plain || self.others.contains(&Mechanism::Plain);
        let accepted = self.users.iter().filter(|(name, _)| accepts_all || *name == own);
        let users: Vec<_> =
            accepted.map(|(name, user)| (format!("user_{name}"), user.password.expose())).collect();
        let mut options = vec![("username", own), ("password", self.users[own].password.expose())];
        options.extend(users.iter().map(|(name, password)| (name.as_str(), *password)));
        jaas::entry(mechanism, &options)
    }
}

impl Cluster {
    /// Returns the settings with which a client logs in, which are none without `security`. `None` stands for `admin`.
    pub fn login_settings(&self, login: Option<&UserLogin>) -> SortedMap<String, String> {
        self.security.as_ref().map(|security| security.client_settings(login)).unwrap_or_default()
    }
}

/// Parses one mechanism or a list, which is not empty.
fn mechanisms(tree: &Tree) -> Result<Vec<Mechanism>, Diagnostic> {
    let mut all = Vec::new();
    for name in tree.one_or_many() {
        let mechanism =
            Mechanism::from_name(read::text(name)?).map_err(|error| name.error(error.to_string()))?;
        if all.contains(&mechanism) {
            return Err(name.error(format!("{} is in the list twice", mechanism.name())));
        }
        all.push(mechanism);
    }
    if all.is_empty() {
        Err(tree.error("found an empty list, expected at least one mechanism"))
    } else {
        Ok(all)
    }
}

fn check_user_name(entry: &Entry, index: usize, mechanism: Mechanism) -> Result<(), Diagnostic> {
    let name = &entry.key;
    let text = if index >= MAX_USERS {
        format!("found more than {MAX_USERS} users, expected at most that many")
    } else if name.is_empty() || name.len() > 255 || name == ANONYMOUS || name.contains(char::is_control) {
        format!(
            "{name:?} cannot be a user's name: expected 1 to 255 printable characters, other than {ANONYMOUS}"
        )
    } else if mechanism != Mechanism::Plain && !name.is_ascii() {
        format!("Kafka's SCRAM allows only ASCII in a user's name, found \"{name}\": rename it, or use PLAIN")
    } else {
        return Ok(());
    };
    Err(entry.key_error(text))
}

fn password(tree: &Tree) -> Result<String, Diagnostic> {
    let password = read::protocol_string(tree)?;
    if password.is_empty() || password.contains('\0') {
        return Err(tree.error("a password must not be empty or contain a zero byte"));
    }
    Ok(password)
}

/// Returns the users of all clusters.
pub(crate) fn all_users<'a>(clusters: impl Iterator<Item = &'a Cluster>) -> Vec<String> {
    clusters.flat_map(|cluster| &cluster.security).flat_map(Security::user_names).map(str::to_owned).collect()
}

/// Parses the keys `user` and `password` of a client or a step. `users` is the result of [`all_users`].
pub(crate) fn user_login(tree: &Tree, users: &[String]) -> Result<Option<UserLogin>, Diagnostic> {
    let Some(name) = tree.field("user") else {
        let stray = |password: &Tree| password.error("\"password\" needs \"user\"");
        return tree.field("password").map_or(Ok(None), |password| Err(stray(password)));
    };
    let (user, password) =
        (read::protocol_string(name)?, tree.optional("password", password)?.map(Secret::from));
    let fail = |text: String, help: String| Err(name.error(text).help(help));
    if users.is_empty() {
        let help = format!("add to the cluster: \"security\": {{ \"users\": {{ \"{user}\": \"…\" }} }}");
        return fail("\"user\" needs a cluster with \"security\"".to_owned(), help);
    }
    if user == ANONYMOUS && password.is_some() {
        return fail(
            format!("{ANONYMOUS} does not log in, so it has no password"),
            "remove \"password\"".to_owned(),
        );
    }
    if password.is_none() && user != ANONYMOUS && !users.contains(&user) {
        let known: Vec<&str> = users.iter().map(String::as_str).collect();
        let near = suggestion(&user, &known).map(|near| near + " ").unwrap_or_default();
        let help = format!("{near}A user that a command creates later needs \"password\" here.");
        return fail(format!("there is no user \"{user}\" in \"security\""), help);
    }
    let own = ["security.protocol", "sasl.mechanism", "sasl.jaas.config"];
    if let Some(setting) =
        own.into_iter().find(|key| tree.field("config").is_some_and(|it| it.field(key).is_some()))
    {
        return fail(
            format!("\"user\" determines {setting}, which is also in \"config\""),
            "remove one of them".into(),
        );
    }
    Ok(Some(UserLogin { user, password }))
}

/// Checks that each client can log in at every cluster that it uses.
pub(crate) fn check_clients(root: &Tree, clusters: &[Cluster], clients: &[Client]) -> Result<(), Diagnostic> {
    for (client, entry) in clients.iter().zip(root.field("clients").map_or(&[][..], Tree::entries)) {
        let protocol = client.config.get("security.protocol");
        let fail = |text: String, help: &str| Err(entry.key_error(text).help(help));
        if protocol.is_some_and(|protocol| protocol.trim().to_uppercase().ends_with("SSL")) {
            return fail(
                format!("{} uses TLS, which a scenario cannot", client.name),
                "use SASL_PLAINTEXT or PLAINTEXT",
            );
        }
        let needs_user = protocol.is_none()
            && matches!(
                client.kind,
                ClientKind::Producer { .. } | ClientKind::Consumer { .. } | ClientKind::Transactional { .. }
            );
        for cluster in client.clusters.iter().map(|id| &clusters[id.index()]) {
            let Some(security) = &cluster.security else { continue };
            match &client.login {
                None if needs_user => {
                    let text = format!(
                        "{} needs the key \"user\", since the {} has \"security\"",
                        client.name,
                        cluster.title()
                    );
                    return fail(
                        text,
                        "name one of its users, or ANONYMOUS to see a client fail without a login",
                    );
                }
                Some(UserLogin { user, password: None })
                    if user != ANONYMOUS && !security.users.contains_key(user) =>
                {
                    let text = format!(
                        "the {} has no user \"{user}\", as which {} logs in",
                        cluster.title(),
                        client.name
                    );
                    return fail(text, "add it to that cluster's \"users\"");
                }
                _ => {}
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use serde_json::{Value, json};

    use crate::parse;

    fn error(cluster: Value, producer: Value) -> String {
        let mut text = json!({ "title": "t", "cluster": cluster, "clients": { "shop": { "producer": producer } }, "steps": [] });
        text["cluster"]["brokers"] = json!(1);
        text["clients"]["shop"]["producer"]["topic"] = json!("orders");
        parse(Path::new("t.json"), text.to_string()).err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[test]
    fn mistakes_are_refused_without_showing_passwords() {
        let alice = || json!({ "security": { "users": { "alice": "hunter" } } });
        let with = |config: Value| json!({ "security": {}, "config": config });
        let sasl = json!({
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN",
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "listener.name.plaintext.plain.sasl.jaas.config":
                "org.apache.kafka.common.security.plain.PlainLoginModule required username=a password=\"hunter\";",
        });
        let admin = || json!({ "user": "admin" });
        assert_eq!(error(alice(), json!({ "user": "alice" })), "");
        assert_eq!(error(alice(), json!({ "user": "bob", "password": 1234 })), "");
        for (cluster, producer, expected) in [
            (alice(), json!({}), "shop needs the key \"user\""),
            (alice(), json!({ "user": "alise" }), "did you mean \"alice\"?"),
            (alice(), json!({ "password": "hunter" }), "\"password\" needs \"user\""),
            (
                alice(),
                json!({ "user": "alice", "config": { "sasl.mechanism": "PLAIN" } }),
                "\"user\" determines sasl.mechanism",
            ),
            (json!({}), admin(), "\"user\" needs a cluster with \"security\""),
            (json!({}), json!({ "config": { "security.protocol": "SSL" } }), "shop uses TLS"),
            (
                json!({ "security": { "mechanism": "GSSAPI" } }),
                admin(),
                "GSSAPI is not supported: use PLAIN, SCRAM",
            ),
            (json!({ "security": { "users": "alice:hunter" } }), admin(), "expected an object"),
            (json!({ "security": { "users": { "a": ["hunter"] } } }), admin(), "found a list"),
            (json!({ "security": { "users": { "é": "hunter" } } }), admin(), "only ASCII"),
            (
                with(json!({ "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT" })),
                admin(),
                "\"security\" determines",
            ),
            (
                with(json!({ "sasl.jaas.config": "x required password=hunter;" })),
                admin(),
                "listener.name.LISTENER",
            ),
            (json!({ "config": sasl }), json!({}), "Highwater's own clients"),
        ] {
            let error = error(cluster, producer);
            assert!(error.contains(expected) && !error.contains("hunter"), "{expected}: {error}");
        }
    }
}
