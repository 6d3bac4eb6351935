//! Renders the film of a run as an SVG picture ([`svg`]) or as a packet capture for Wireshark ([`pcap`]).

pub mod pcap;
pub mod svg;
