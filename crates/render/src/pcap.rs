//! Exports the frames of a run as a pcapng capture for Wireshark.
//!
//! Each frame becomes TCP segments between the addresses of its hosts, at its virtual time. Wireshark can
//! decode only older versions of many requests, so each frame also has a comment with the message as JSON,
//! using Kafka's field names.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::io::Write;
use std::net::Ipv4Addr;
use std::time::Duration;

use etherparse::PacketBuilder;
use history::film::Film;
use pcap_file::pcapng::PcapNgWriter;
use pcap_file::pcapng::blocks::enhanced_packet::{EnhancedPacketBlock, EnhancedPacketOption};
use pcap_file::pcapng::blocks::interface_description::{
    InterfaceDescriptionBlock, InterfaceDescriptionOption,
};
use pcap_file::pcapng::blocks::name_resolution::{Ipv4Record, NameResolutionBlock, Record};
use wire::codec::Reader;
use wire::frame::{RequestHeader, ResponseHeader};
use wire::schema::{Schema, json};
use wire::sorted::SortedMap;
use wire::{ApiKey, Rope};
use world::time::WALL_EPOCH_MS;
use world::{CapturedFrame, SimTime};

/// Maximum payload of a packet, as in a capture with TCP segmentation offload.
const MAX_SEGMENT_BYTES: usize = 32_768;
/// Maximum length of a comment, in characters.
const MAX_COMMENT_CHARS: usize = 4_000;
/// Start and size of Linux's ephemeral port range.
const CLIENT_PORTS: (u64, u64) = (32_768, 28_232);

/// Writes a capture of all frames whose bytes are known.
pub fn write(film: &Film, out: impl Write) -> Result<(), String> {
    let mut out = PcapNgWriter::new(out).map_err(describe_error)?;
    // Ethernet, with time stamps in nanoseconds.
    let mut interface = InterfaceDescriptionBlock::new(pcap_file::DataLink::ETHERNET, 0);
    interface.options.push(InterfaceDescriptionOption::IfTsResol(9));
    out.write_pcapng_block(interface).map_err(describe_error)?;
    out.write_pcapng_block(names(film)).map_err(describe_error)?;
    let mut connections: SortedMap<u64, TcpConnection> = SortedMap::new();
    for (captured, bytes) in film.frames.iter().zip(&film.contents).filter(|(_, bytes)| !bytes.is_empty()) {
        let number = connections.len() as u64;
        let connection = connections
            .entry(captured.connection)
            .or_insert_with(|| TcpConnection::new(number, captured.port));
        let mut comment = connection.comment(captured, bytes);
        if captured.taken.is_none() {
            comment.insert_str(0, "never arrived: ");
        }
        let content = bytes.to_bytes();
        let segments = content.chunks(MAX_SEGMENT_BYTES);
        let last = segments.len() - 1;
        for (index, segment) in segments.enumerate() {
            let packet = connection.packet(film, captured, segment)?;
            let comment_option =
                (index == last).then(|| EnhancedPacketOption::Comment(Cow::Borrowed(&comment)));
            let block = EnhancedPacketBlock {
                interface_id: 0,
                timestamp: Duration::from_millis(WALL_EPOCH_MS as u64)
                    + Duration::from_nanos(captured.sent.0),
                original_len: packet.len() as u32,
                data: Cow::Owned(packet),
                options: comment_option.into_iter().collect(),
            };
            out.write_pcapng_block(block).map_err(describe_error)?;
        }
    }
    out.into_inner().flush().map_err(|e| e.to_string())
}

/// Unwraps IO errors, which the library would describe as read errors.
fn describe_error(error: pcap_file::PcapError) -> String {
    match error {
        pcap_file::PcapError::IoError(error) => error.to_string(),
        other => other.to_string(),
    }
}

/// Returns the host names, for Wireshark's address columns.
fn names(film: &Film) -> NameResolutionBlock<'_> {
    let hosts: SortedMap<&str, &str> = film.hosts.iter().map(|(name, at)| (at.as_str(), &**name)).collect();
    let record = |(at, name): (&&str, &&'_ str)| {
        let address = at.parse::<Ipv4Addr>().unwrap_or(Ipv4Addr::UNSPECIFIED).octets();
        Record::Ipv4(Ipv4Record {
            ip_addr: Cow::Owned(address.to_vec()),
            names: vec![Cow::Owned((*name).to_owned())],
        })
    };
    NameResolutionBlock { records: hosts.iter().map(record).collect(), options: Vec::new() }
}

/// One direction of a connection: the next sequence number, and when the peer received each segment.
#[derive(Default)]
struct Side {
    next: u32,
    deliveries: VecDeque<(SimTime, u32)>,
    acknowledged: u32,
}

/// A TCP connection.
struct TcpConnection {
    client_port: u16,
    server_port: u16,
    /// The client's side, then the server's.
    sides: [Side; 2],
    /// In-flight requests by correlation ID.
    in_flight: SortedMap<i32, (ApiKey, i16)>,
}

impl TcpConnection {
    fn new(number: u64, server_port: u16) -> TcpConnection {
        let client_port = (CLIENT_PORTS.0 + number % CLIENT_PORTS.1) as u16;
        TcpConnection { client_port, server_port, sides: Default::default(), in_flight: SortedMap::new() }
    }

    /// Builds the packet for the next segment of a frame.
    fn packet(&mut self, film: &Film, captured: &CapturedFrame, segment: &[u8]) -> Result<Vec<u8>, String> {
        let address = |proc: u32| {
            let (_, address) = &film.hosts[proc as usize];
            address.parse::<Ipv4Addr>().map(|address| address.octets()).map_err(|e| format!("{address}: {e}"))
        };
        let (from, to) = (address(captured.from)?, address(captured.to)?);
        let [client, server] = &mut self.sides;
        let (mut ports, mut sender, mut receiver) = ((self.client_port, self.server_port), client, server);
        if captured.is_response {
            (ports, sender, receiver) = ((ports.1, ports.0), receiver, sender);
        }
        while let Some((_, end)) = receiver.deliveries.front().copied().filter(|(at, _)| *at <= captured.sent)
        {
            receiver.acknowledged = end;
            receiver.deliveries.pop_front();
        }
        let sequence = sender.next;
        sender.next = sender.next.wrapping_add(segment.len() as u32);
        sender.deliveries.extend(captured.taken.map(|at| (at, sender.next)));
        let mac_address = |address: [u8; 4]| [2, 0, address[0], address[1], address[2], address[3]];
        let builder = PacketBuilder::ethernet2(mac_address(from), mac_address(to))
            .ipv4(from, to, 64)
            .tcp(ports.0, ports.1, sequence.wrapping_add(1), u16::MAX)
            .ack(receiver.acknowledged.wrapping_add(1))
            .psh();
        let mut packet = Vec::with_capacity(builder.size(segment.len()));
        builder.write(&mut packet, segment).map_err(|e| e.to_string())?;
        Ok(packet)
    }

    /// Returns the decoded frame as text.
    fn comment(&mut self, captured: &CapturedFrame, frame: &Rope) -> String {
        let mut frame = frame.clone();
        frame.advance(frame.len().min(4));
        let mut reader = Reader::new(&frame);
        let mut text =
            if captured.is_response { self.response(&mut reader) } else { self.request(&mut reader) }
                .unwrap_or_else(|| match captured.is_response {
                    true => "response to a request that was sent before step 0".to_owned(),
                    false => "not a Kafka protocol request".to_owned(),
                });
        if let Some((cut, _)) = text.char_indices().nth(MAX_COMMENT_CHARS) {
            text.truncate(cut);
            text.push('…');
        }
        text
    }

    fn request(&mut self, reader: &mut Reader<'_>) -> Option<String> {
        let header = RequestHeader::decode(reader).ok()?;
        let (key, version) = (header.key()?, header.api_version);
        self.in_flight.insert(header.correlation_id, (key, version));
        let client = header.client_id.unwrap_or_default();
        let body = json::write(Schema::request(key), version, reader, &mut summarize_bytes).ok()?;
        Some(format!("{} request, version {version}, from {client}: {body}", key.name()))
    }

    fn response(&mut self, reader: &mut Reader<'_>) -> Option<String> {
        // The correlation id comes first in every version.
        let id = ResponseHeader::decode(&mut reader.clone(), ApiKey::ApiVersions, 0).ok()?.correlation_id;
        let (key, version) = self.in_flight.remove(&id)?;
        ResponseHeader::decode(reader, key, version).ok()?;
        let body = json::write(Schema::response(key), version, reader, &mut summarize_bytes).ok()?;
        Some(format!("{} response, version {version}: {body}", key.name()))
    }
}

/// Replaces records and other long byte fields with their size; the bytes are in the packet.
fn summarize_bytes(_: &str, bytes: &[u8]) -> Option<String> {
    (bytes.len() > 32).then(|| format!("\"{} bytes\"", bytes.len()))
}
