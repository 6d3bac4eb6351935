//! Selects the jars that a node needs from an installation, and with them the way in which it logs.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use live::KafkaError;

use super::error::{ReleaseError, at};
use super::java::Java;

const OLDEST_VERSION: [u32; 2] = [3, 7];

/// Changes whenever the same jars need another entry in the cache.
const CACHE_FORMAT: &str = "2";

/// Connect, Streams and the tools. Log4j's core takes longer to start than a broker.
const UNUSED: [&str; 19] = [
    "connect-",
    "hk2-",
    "jackson-jakarta",
    "jackson-jaxrs",
    "jakarta.",
    "javassist",
    "javax.",
    "jersey-",
    "jetty-",
    "jline",
    "kafka-log4j-appender",
    "kafka-shell",
    "kafka-streams",
    "kafka-tools",
    "log4j-1.2-api",
    "log4j-core",
    "netty-",
    "rocksdbjni",
    "trogdor",
];

/// A library behind SLF4J. Each prints a line of the form `INFO Class message` to standard error.
struct Logging {
    jar: &'static str,
    options: &'static [&'static str],
}

/// Log4j 1 is configured only by a file.
pub const LOG4J_FILE: (&str, &str) = (
    "log4j.properties",
    "log4j.rootLogger=INFO, out\nlog4j.appender.out=org.apache.log4j.ConsoleAppender\n\
     log4j.appender.out.target=System.err\nlog4j.appender.out.layout=org.apache.log4j.PatternLayout\n\
     log4j.appender.out.layout.ConversionPattern=%p %c{1} %m%n\n",
);

const LOG4J_2_OPTIONS: &[&str] = &[
    "-Dlog4j.provider=org.apache.logging.log4j.simple.internal.SimpleProvider",
    "-Dorg.apache.logging.log4j.simplelog.level=INFO",
    "-Dlog4j2.statusLoggerLevel=OFF",
];

/// In order of preference.
const LOGGING: [Logging; 4] = [
    Logging {
        jar: "slf4j-simple-",
        options: &[
            "-Dorg.slf4j.simpleLogger.showThreadName=false",
            "-Dorg.slf4j.simpleLogger.showShortLogName=true",
            "-Dlog4j2.statusLoggerLevel=OFF",
        ],
    },
    Logging { jar: "slf4j-reload4j-", options: &["-Dlog4j.configuration=file:log4j.properties"] },
    Logging { jar: "log4j-slf4j-impl-", options: LOG4J_2_OPTIONS },
    Logging { jar: "log4j-slf4j2-impl-", options: LOG4J_2_OPTIONS },
];

pub struct Jars {
    pub version: String,
    libs: PathBuf,
    /// Sorted.
    names: Vec<String>,
    logging: &'static Logging,
}

/// Fails unless a text is a version that the simulator runs.
pub fn check_version(version: &str) -> Result<(), ReleaseError> {
    // A vendor's or a candidate's version has a suffix, such as `-rc1`.
    let (numbers, suffix) = version.split_once('-').unwrap_or((version, ""));
    let numbers: Option<Vec<u32>> = numbers.split('.').map(|number| number.parse().ok()).collect();
    match numbers.as_deref().filter(|_| suffix.chars().all(|c| c.is_ascii_alphanumeric() || ".-".contains(c)))
    {
        Some(&[major, minor, _, ..]) if [major, minor] >= OLDEST_VERSION => Ok(()),
        Some(&[_, _, _, ..]) => Err(ReleaseError::TooOld(version.to_owned())),
        _ => Err(ReleaseError::NotAVersion(version.to_owned())),
    }
}

impl Jars {
    pub fn find(home: &Path) -> Result<Jars, ReleaseError> {
        let version =
            live::installed_version(home).ok_or_else(|| KafkaError::NotKafkaHome(home.to_owned()))?;
        check_version(&version)?;
        let libs = home.join("libs");
        let entries = fs::read_dir(&libs).map_err(at(&libs))?;
        let mut names: Vec<String> =
            entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok()).collect();
        let logging = LOGGING.iter().find(|logging| names.iter().any(|name| name.starts_with(logging.jar)));
        let logging = logging.ok_or_else(|| ReleaseError::NoLogging(libs.clone()))?;
        let other_logging = LOGGING.iter().map(|other| other.jar).filter(|jar| *jar != logging.jar);
        let unused: Vec<&str> = UNUSED.into_iter().chain(other_logging).collect();
        names.retain(|name| name.ends_with(".jar") && !unused.iter().any(|prefix| name.starts_with(prefix)));
        names.retain(|name| !name.ends_with("-sources.jar") && !name.ends_with("-javadoc.jar"));
        names.sort();
        Ok(Jars { version, libs, names, logging })
    }

    pub fn fingerprint(&self, java: &Java) -> Result<String, ReleaseError> {
        let mut hasher = blake3::Hasher::new();
        hasher.update(
            format!("{CACHE_FORMAT}\n{}\n{}\n", java.identity, self.java_options().join(" ")).as_bytes(),
        );
        for path in self.names.iter().map(|name| self.libs.join(name)) {
            hasher.update(&fs::read(&path).map_err(at(&path))?);
        }
        Ok(hasher.finalize().to_hex()[..16].to_owned())
    }

    /// Copies the jars to `libs` in a directory.
    pub fn copy_to(&self, dir: &Path) -> Result<(), ReleaseError> {
        let libs = dir.join("libs");
        fs::create_dir(&libs).map_err(at(&libs))?;
        for name in &self.names {
            fs::copy(self.libs.join(name), libs.join(name)).map_err(at(&libs.join(name)))?;
        }
        self.set_times(dir)
    }

    /// Gives the copies a fixed time. The JVM validates its archive by it, and a copy of the cache would have another.
    pub fn set_times(&self, dir: &Path) -> Result<(), ReleaseError> {
        let time = UNIX_EPOCH + Duration::from_secs(1_000_000_000);
        for path in self.names.iter().map(|name| dir.join("libs").join(name)) {
            let file = fs::File::open(&path).map_err(at(&path))?;
            if file.metadata().and_then(|it| it.modified()).map_err(at(&path))? != time {
                file.set_modified(time).map_err(at(&path))?;
            }
        }
        Ok(())
    }

    /// Returns the options of a JVM whose working directory has the copies. An archive of classes is valid only for the
    /// class path with which it was made, and this one is the same wherever that directory is.
    pub fn java_options(&self) -> Vec<String> {
        let class_path: Vec<String> = self.names.iter().map(|name| format!("libs/{name}")).collect();
        let logging = self.logging.options.iter().map(|option| (*option).to_owned());
        logging.chain(["-cp".to_owned(), class_path.join(":")]).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_from_3_7_are_supported() {
        for version in ["3.7.0", "3.10.2", "4.0.0-rc1", "10.0.0"] {
            assert!(check_version(version).is_ok(), "{version}");
        }
        for version in ["3.6.2", "2.8.0", "0.11.0.3"] {
            assert!(matches!(check_version(version), Err(ReleaseError::TooOld(_))), "{version}");
        }
        for version in ["", "4", "4.3", "latest", "4.3.x", "4.3.1-<a>", "4.3.1-/../x"] {
            assert!(matches!(check_version(version), Err(ReleaseError::NotAVersion(_))), "{version}");
        }
    }

    #[test]
    fn one_logging_library_is_used() {
        let home = tempfile::tempdir().unwrap();
        fs::create_dir(home.path().join("libs")).unwrap();
        let add = |name: &str| fs::write(home.path().join("libs").join(name), "").unwrap();
        ["kafka_2.12-3.9.1.jar", "kafka_2.12-3.9.1-sources.jar", "connect-api-3.9.1.jar", "README"]
            .into_iter()
            .for_each(add);
        assert!(matches!(Jars::find(home.path()), Err(ReleaseError::NoLogging(_))));
        ["log4j-slf4j-impl-2.25.4.jar", "slf4j-reload4j-1.7.36.jar"].into_iter().for_each(add);
        assert_eq!(
            Jars::find(home.path()).unwrap().names,
            ["kafka_2.12-3.9.1.jar", "slf4j-reload4j-1.7.36.jar"]
        );
    }
}
