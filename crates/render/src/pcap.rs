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
use pcap_file::pcapng::PcapNgWriter;
use pcap_file::pcapng::blocks::enhanced_packet::{EnhancedPacketBlock, EnhancedPacketOption};
use pcap_file::pcapng::blocks::interface_description::{
    InterfaceDescriptionBlock, InterfaceDescriptionOption,
};
use pcap_file::pcapng::blocks::name_resolution::{Ipv4Record, NameResolutionBlock, Record};
use sim::film::Film;
use sim::world::time::WALL_EPOCH_MS;
use sim::world::{Flight, SimTime};
use wire::codec::Reader;
use wire::frame::{RequestHeader, ResponseHeader};
use wire::schema::{Schema, json};
use wire::sorted::SortedMap;
use wire::{ApiKey, Rope};

/// Maximum payload of a packet, as in a capture with TCP segmentation offload.
const SEGMENT: usize = 32_768;
/// Maximum length of a comment, in characters.
const LONGEST_COMMENT: usize = 4_000;
/// Start and size of Linux's ephemeral port range.
const CLIENT_PORTS: (u64, u64) = (32_768, 28_232);

/// Writes a capture of all frames whose bytes are known.
pub fn write(film: &Film, out: impl Write) -> Result<(), String> {
    let mut out = PcapNgWriter::new(out).map_err(cause)?;
    // Ethernet, with time stamps in nanoseconds.
    let mut interface = InterfaceDescriptionBlock::new(pcap_file::DataLink::ETHERNET, 0);
    interface.options.push(InterfaceDescriptionOption::IfTsResol(9));
    out.write_pcapng_block(interface).map_err(cause)?;
    out.write_pcapng_block(names(film)).map_err(cause)?;
    let mut conversations: SortedMap<u64, Conversation> = SortedMap::new();
    for (flight, bytes) in film.frames.iter().zip(&film.contents).filter(|(_, bytes)| !bytes.is_empty()) {
        let number = conversations.len() as u64;
        let conversation =
            conversations.entry(flight.connection).or_insert_with(|| Conversation::new(number, flight.port));
        let mut comment = conversation.comment(flight, bytes);
        if flight.taken.is_none() {
            comment.insert_str(0, "never arrived: ");
        }
        let content = bytes.to_bytes();
        let segments = content.chunks(SEGMENT);
        let last = segments.len() - 1;
        for (at, segment) in segments.enumerate() {
            let packet = conversation.packet(film, flight, segment)?;
            let told = (at == last).then(|| EnhancedPacketOption::Comment(Cow::Borrowed(&comment)));
            let block = EnhancedPacketBlock {
                interface_id: 0,
                timestamp: Duration::from_millis(WALL_EPOCH_MS as u64) + Duration::from_nanos(flight.sent.0),
                original_len: packet.len() as u32,
                data: Cow::Owned(packet),
                options: told.into_iter().collect(),
            };
            out.write_pcapng_block(block).map_err(cause)?;
        }
    }
    out.into_inner().flush().map_err(|e| e.to_string())
}

/// Unwraps IO errors, which the library would describe as read errors.
fn cause(error: pcap_file::PcapError) -> String {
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
    taken: VecDeque<(SimTime, u32)>,
    acknowledged: u32,
}

/// A TCP connection.
struct Conversation {
    client_port: u16,
    server_port: u16,
    /// The client's side, then the server's.
    sides: [Side; 2],
    /// In-flight requests by correlation ID.
    asked: SortedMap<i32, (ApiKey, i16)>,
}

impl Conversation {
    fn new(number: u64, server_port: u16) -> Conversation {
        let client_port = (CLIENT_PORTS.0 + number % CLIENT_PORTS.1) as u16;
        Conversation { client_port, server_port, sides: Default::default(), asked: SortedMap::new() }
    }

    /// Builds the packet for the next segment of a frame.
    fn packet(&mut self, film: &Film, flight: &Flight, segment: &[u8]) -> Result<Vec<u8>, String> {
        let address = |proc: u32| {
            let (_, address) = &film.hosts[proc as usize];
            address.parse::<Ipv4Addr>().map(|address| address.octets()).map_err(|e| format!("{address}: {e}"))
        };
        let (from, to) = (address(flight.from)?, address(flight.to)?);
        let [client, server] = &mut self.sides;
        let (mut ports, mut here, mut there) = ((self.client_port, self.server_port), client, server);
        if flight.answers {
            (ports, here, there) = ((ports.1, ports.0), there, here);
        }
        while let Some((_, end)) = there.taken.front().copied().filter(|(at, _)| *at <= flight.sent) {
            there.acknowledged = end;
            there.taken.pop_front();
        }
        let begin = here.next;
        here.next = here.next.wrapping_add(segment.len() as u32);
        here.taken.extend(flight.taken.map(|at| (at, here.next)));
        let card = |address: [u8; 4]| [2, 0, address[0], address[1], address[2], address[3]];
        let builder = PacketBuilder::ethernet2(card(from), card(to))
            .ipv4(from, to, 64)
            .tcp(ports.0, ports.1, begin.wrapping_add(1), u16::MAX)
            .ack(there.acknowledged.wrapping_add(1))
            .psh();
        let mut packet = Vec::with_capacity(builder.size(segment.len()));
        builder.write(&mut packet, segment).map_err(|e| e.to_string())?;
        Ok(packet)
    }

    /// Returns the decoded frame as text.
    fn comment(&mut self, flight: &Flight, frame: &Rope) -> String {
        let mut frame = frame.clone();
        frame.advance(frame.len().min(4));
        let mut reader = Reader::new(&frame);
        let mut told = if flight.answers { self.response(&mut reader) } else { self.request(&mut reader) }
            .unwrap_or_else(|| match flight.answers {
                true => "response to a request that was sent before step 0".to_owned(),
                false => "not a Kafka protocol request".to_owned(),
            });
        if let Some((cut, _)) = told.char_indices().nth(LONGEST_COMMENT) {
            told.truncate(cut);
            told.push('…');
        }
        told
    }

    fn request(&mut self, reader: &mut Reader<'_>) -> Option<String> {
        let header = RequestHeader::decode(reader).ok()?;
        let (key, version) = (header.key()?, header.api_version);
        self.asked.insert(header.correlation_id, (key, version));
        let client = header.client_id.unwrap_or_default();
        let body = json::write(Schema::request(key), version, reader, &mut size).ok()?;
        Some(format!("{} request, version {version}, from {client}: {body}", key.name()))
    }

    fn response(&mut self, reader: &mut Reader<'_>) -> Option<String> {
        // The correlation id comes first in every version.
        let id = ResponseHeader::decode(&mut reader.clone(), ApiKey::ApiVersions, 0).ok()?.correlation_id;
        let (key, version) = self.asked.remove(&id)?;
        ResponseHeader::decode(reader, key, version).ok()?;
        let body = json::write(Schema::response(key), version, reader, &mut size).ok()?;
        Some(format!("{} response, version {version}: {body}", key.name()))
    }
}

/// Replaces records and other long byte fields with their size; the bytes are in the packet.
fn size(_: &str, bytes: &[u8]) -> Option<String> {
    (bytes.len() > 32).then(|| format!("\"{} bytes\"", bytes.len()))
}
