//! Sends one request to one node. Tests poll often, and a Java tool would take over a second to start each time.

use std::{
    io::{self, Read, Write},
    net::{TcpStream, ToSocketAddrs},
    time::Duration,
};

use kedge_protocol::{
    Message, Request,
    header::{self, RequestHeader},
    wire::{Decoder, Encoder},
};

/// All nodes are local, so one that does not accept a connection within this time is dead or paused.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
const CORRELATION_ID: i32 = 7;

/// Sends a request and returns its response. Both are without the size prefix.
pub fn exchange(address: &str, request: &[u8], timeout: Duration) -> io::Result<Vec<u8>> {
    let mut stream = Err(io::ErrorKind::NotFound.into());
    for address in address.to_socket_addrs()? {
        stream = stream.or_else(|_| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT));
    }
    let mut stream = stream?;
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))?;
    exchange_on(&mut stream, request)
}

/// As [`exchange`], on an open connection.
pub fn exchange_on(stream: &mut TcpStream, request: &[u8]) -> io::Result<Vec<u8>> {
    stream.write_all(&(request.len() as u32).to_be_bytes())?;
    stream.write_all(request)?;
    read_response(stream)
}

/// Reads the next response, and returns it without the size prefix.
pub fn read_response(stream: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut response = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut response)?;
    Ok(response)
}

/// Sends a request in this API version. The error has the node's address and the cause.
pub fn call<R: Request>(
    address: &str,
    api_version: i16,
    request: &R,
    timeout: Duration,
) -> Result<R::Response, String> {
    let answer = || decode::<R>(api_version, exchange(address, &encode("test", api_version, request)?, timeout)?);
    answer().map_err(|error| format!("{address}: {error}"))
}

/// A request with its header, without the size prefix.
pub fn encode<R: Request>(client_id: &str, api_version: i16, request: &R) -> io::Result<Vec<u8>> {
    let client_id = Some(client_id.to_owned());
    let header =
        RequestHeader { api_key: R::KEY, api_version, correlation_id: CORRELATION_ID, client_id, addressee: None };
    let mut out = Encoder::new();
    header::encode_request_header(&header, &mut out).map_err(io::Error::other)?;
    request.encode(api_version, &mut out).map_err(io::Error::other)?;
    Ok(out.into_bytes().into())
}

/// Decodes what [`read_response`] returns.
pub fn decode<R: Request>(api_version: i16, response: Vec<u8>) -> io::Result<R::Response> {
    let mut input = Decoder::new(response.into());
    header::decode_response_header(R::KEY, api_version, &mut input).map_err(io::Error::other)?;
    R::Response::decode(api_version, &mut input).map_err(io::Error::other)
}
