//! The option `--metrics` of `highwater up` and `highwater broker`.

use std::net::TcpListener;
use std::sync::Arc;

use control::Server;
use server::metrics::Source;

/// Binds the port, if one is given. This comes before any node starts.
pub fn bind(port: Option<u16>) -> Result<Option<TcpListener>, String> {
    let bind = |port| {
        control::bind(port).map_err(|e| format!("--metrics {port}: cannot listen on localhost:{port}: {e}"))
    };
    port.map(bind).transpose()
}

/// Serves metrics on the bound port.
pub fn serve(port: Option<TcpListener>, source: Arc<dyn Source>) -> Result<Option<Server>, String> {
    let served = port.map(|port| control::monitoring::serve(port, source)).transpose();
    served.map_err(|e| format!("cannot serve metrics: {e}"))
}
