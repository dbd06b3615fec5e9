//! The bytes of the RPCs, as release 0.2.0 writes and reads them. A rolling upgrade depends on them, so never change a literal here.

use openraft::EntryPayload;

use super::*;
use crate::types::{Entry, log_id};

const FORMAT_1: &[u8] = b"\x01\0\0\0\x07cluster\0\0\0\x02\0\0\0\x03";
const FORMAT_2: &[u8] = b"\x02\0\0\0\x07cluster\0\0\0\x02\0\0\0\x03\0\0\0\x04";
const FORMAT_3: &[u8] = b"\x03\0\0\0\x07cluster\0\0\0\x02\0\0\0\x03\0\0\0\x04AAAAAAAAAAAAAAAABBBBBBBBBBBBBBBB";
const SEALED: &[u8] = b"\0\0\0\x08\"sealed\"";

fn address() -> Address {
    let (cluster_id, senders_log) = ("cluster".to_owned(), SendersLog::NotStated);
    Address { cluster_id, from: 2, to: 3, generation: Generation::new(4, false), directories: None, senders_log }
}

fn bytes(parts: &[&[u8]]) -> Bytes {
    parts.concat().into()
}

#[test]
fn an_address_in_each_format() {
    let with = |from, to| Address { directories: Some(Directories { from, to }), ..address() };
    let zero_directories = bytes(&[&FORMAT_3[..FORMAT_2.len()], &[0; 32]]);
    let after_dynamic_take = bytes(&[&[4], &zero_directories[1..]]);
    for (address, golden) in [
        (address(), FORMAT_2),
        (with(Uuid::from_bytes([b'A'; 16]), Uuid::from_bytes([b'B'; 16])), FORMAT_3),
        (with(Uuid::ZERO, Uuid::ZERO), &zero_directories),
        (Address { generation: Generation::new(4, true), ..with(Uuid::ZERO, Uuid::ZERO) }, &after_dynamic_take),
        (
            Address { cluster_id: String::new(), to: -1, generation: Generation::default(), ..address() },
            b"\x02\0\0\0\0\0\0\0\x02\xff\xff\xff\xff\0\0\0\0",
        ),
    ] {
        assert_eq!(json_request(&address, &HandoverRpc::Sealed), bytes(&[golden, SEALED]));
        assert_eq!(read_address(bytes(&[golden, SEALED])), Ok((address, bytes(&[SEALED]))));
    }
    assert_eq!(
        read_address(bytes(&[FORMAT_1])),
        Ok((Address { generation: Generation::default(), ..address() }, Bytes::new()))
    );
}

#[test]
fn an_address_that_is_incomplete_or_of_an_unknown_format_is_refused() {
    for golden in [FORMAT_1, FORMAT_2, FORMAT_3] {
        for length in 0..golden.len() {
            assert!(read_address(bytes(&[&golden[..length]])).is_err(), "{length} bytes of {golden:?}");
        }
    }
    for format in [0, 5, 255] {
        assert!(read_address(bytes(&[&[format], &FORMAT_3[1..]])).is_err(), "format {format}");
    }
    for cluster_id in [&b"\0\0\0\x01\xff"[..], b"\xff\xff\xff\xff"] {
        assert!(read_address(bytes(&[b"\x02", cluster_id, &[0; 12]])).is_err(), "{cluster_id:?}");
    }
}

#[test]
fn the_body_of_each_request() {
    let address = Address { senders_log: SendersLog::WithoutId, ..address() };
    let body = |request: Bytes, golden: &[&[u8]]| {
        assert_eq!(request, bytes(&[FORMAT_2, &bytes(golden)]));
        let (read, body) = read_address(request).unwrap();
        assert_eq!(read, address);
        body
    };
    let with_trailing_byte = |body: &Bytes| bytes(&[body, b"\0"]);
    let vote = Vote::new_committed(5, 2);

    let entries = vec![Entry { log_id: log_id(5, 8), payload: EntryPayload::Blank }];
    let append = AppendEntriesRequest { vote, prev_log_id: Some(log_id(5, 7)), leader_commit: None, entries };
    let read = body(
        append_request(&address, &append),
        &[
            b"\0\0\0\x98",
            br#"{"vote":{"leader_id":{"term":5,"voted_for":2},"committed":true},"prev_log_id":{"leader_id":5,"#,
            br#""index":7},"leader_commit":null,"senders_log":"without-id"}"#,
            b"\0\0\0\x01",
            b"\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x08\0\0\0\0\0",
        ],
    );
    assert!(read_append(with_trailing_byte(&read)).is_err());
    assert_eq!(append_request(&address, &read_append(read).unwrap()), append_request(&address, &append));

    let read = body(
        probe_request(&address),
        &[
            b"\0\0\0\x83",
            br#"{"vote":{"leader_id":{"term":0,"voted_for":2},"committed":true},"prev_log_id":null,"#,
            br#""leader_commit":null,"senders_log":"without-id"}"#,
            b"\0\0\0\0",
        ],
    );
    assert!(is_probe(&read_append(read).unwrap()));

    let request = VoteRequest { vote, last_log_id: None };
    let read = body(
        vote_request(&address, &request),
        &[
            b"\0\0\0\x6e",
            br#"{"vote":{"leader_id":{"term":5,"voted_for":2},"committed":true},"last_log_id":null,"#,
            br#""senders_log":"without-id"}"#,
        ],
    );
    assert!(read_vote(with_trailing_byte(&read)).is_err());
    assert_eq!(read_vote(read), Ok(request));

    let request =
        InstallSnapshotRequest { vote, meta: Default::default(), offset: 6, data: b"data".to_vec(), done: true };
    let read = body(
        snapshot_request(&address, &request),
        &[
            b"\0\0\0\xe8",
            br#"{"vote":{"leader_id":{"term":5,"voted_for":2},"committed":true},"meta":{"last_log_id":null,"#,
            br#""last_membership":{"log_id":null,"membership":{"configs":[],"nodes":{}}},"snapshot_id":""},"#,
            br#""offset":6,"done":true,"senders_log":"without-id"}"#,
            b"\0\0\0\x04data",
        ],
    );
    assert!(read_snapshot(with_trailing_byte(&read)).is_err());
    assert_eq!(read_snapshot(read), Ok(request));

    let identify = b"\0\0\0\x0a\"identify\"";
    assert_eq!(json_request(&address, &ReconfigurationRpc::Identify), bytes(&[FORMAT_2, identify]));
    assert_eq!(read_json(bytes(&[identify])), Ok(ReconfigurationRpc::Identify));
    assert!(read_json::<ReconfigurationRpc>(bytes(&[identify, b"\0"])).is_err());
}

#[test]
fn responses() {
    assert_eq!(answered(&true), b"\0\0\0\0\x04true\x01"[..]);
    assert_eq!(answered(&()), b"\0\0\0\0\x04null\x01"[..]);
    assert_eq!(refused("no"), b"\x01\0\0\0\x02no"[..]);
    assert_eq!(refused(""), b"\x01\0\0\0\0"[..]);
    for trailer in [&b""[..], b"\x01", b"\x01more"] {
        assert_eq!(read_answer(bytes(&[b"\0\0\0\0\x04true", trailer])), Ok(true));
        let refusal = read_answer::<bool>(bytes(&[b"\x01\0\0\0\x03no\xff", trailer]));
        assert_eq!(refusal, Err(CodecError::new("refused", "no\u{fffd}")));
    }
    for invalid in [&b""[..], b"\0", b"\0\0\0\0\x04tru", b"\0\xff\xff\xff\xff", b"\x02\0\0\0\x04true"] {
        assert!(read_answer::<bool>(bytes(&[invalid])).is_err_and(|error| error.what != "refused"), "{invalid:?}");
    }
}

#[test]
fn a_request_of_0_2_0_in_generation_0_is_read() {
    let mut request = vec![1];
    put_bytes(&mut request, b"cluster");
    request.extend([0, 0, 0, 2, 0, 0, 0, 3]);
    put_json(&mut request, &HandoverRpc::Sealed);
    let (address, body) = read_address(request.into()).unwrap();
    assert_eq!((address.from, address.to, address.generation.number, address.directories), (2, 3, 0, None));
    assert_eq!(read_json::<HandoverRpc>(body).unwrap(), HandoverRpc::Sealed);
}

#[test]
fn an_answer_tells_a_leader_of_0_2_0_to_expect_probes() {
    assert!(answered(&true).ends_with(b"true\x01"));
}
