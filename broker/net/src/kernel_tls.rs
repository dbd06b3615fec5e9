//! The kernel takes a consumer's TLS connection over, so that files go by `sendfile` there too (`docs/decisions/kernel-tls.md`).

use std::{
    io::{self, IoSlice},
    os::fd::AsRawFd,
    pin::Pin,
    sync::atomic::{AtomicBool, Ordering},
    task::{Context, Poll, ready},
};

use kedge_security::tls::kernel;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};
use tracing::info;

/// Before each record: its kind, a version, and its length.
const RECORD_HEADER_BYTES: usize = 5;
/// The kernel gets no second key, so a connection ends when it has sent this much. With the 256 GiB that rustls may have sent under the
/// key, it is within what AES-GCM is good for (RFC 8446, 5.5); Java asks for a new key after 128 GiB.
const KEY_BYTES_MAX: u64 = 100 << 30;

/// This kernel has refused, and is not asked again.
static IS_MISSING: AtomicBool = AtomicBool::new(false);

/// What TLS is spoken over. It knows whether a record has been read in part: the kernel could not go on from there.
#[derive(Debug)]
pub struct Records<S> {
    pub(crate) below: S,
    place: Place,
}

/// Where in a record the reader stands.
#[derive(Debug, Default)]
struct Place {
    /// Bytes of its header that were read.
    header: usize,
    /// The last two of them, and so in the end what is left of its body.
    left: u16,
}

impl Place {
    fn pass(&mut self, mut bytes: &[u8]) {
        while let [byte, rest @ ..] = bytes {
            if self.header < RECORD_HEADER_BYTES {
                (self.header, self.left, bytes) = (self.header + 1, self.left << 8 | u16::from(*byte), rest);
            } else {
                let step = bytes.len().min(self.left.into());
                (self.left, bytes) = (self.left - step as u16, &bytes[step..]);
            }
            if self.header == RECORD_HEADER_BYTES && self.left == 0 {
                self.header = 0;
            }
        }
    }
}

impl<S> Records<S> {
    pub(crate) fn over(below: S) -> Records<S> {
        Records { below, place: Place::default() }
    }

    pub(crate) fn is_between_two(&self) -> bool {
        self.place.header == 0
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Records<S> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = into.filled().len();
        ready!(Pin::new(&mut self.below).poll_read(context, into))?;
        self.place.pass(&into.filled()[before..]);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Records<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.below).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        records: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.below).poll_write_vectored(context, records)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.below).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.below).poll_shutdown(context)
    }
}

/// A socket that the kernel encrypts.
#[derive(Debug)]
pub struct KernelTls {
    pub(crate) socket: TcpStream,
    /// What the kernel has encrypted.
    pub(crate) sent_bytes: u64,
}

impl KernelTls {
    /// Whether the kernel will take keys for this socket. Until it has them the socket is what it was.
    pub(crate) fn prepare(socket: &TcpStream) -> bool {
        !IS_MISSING.load(Ordering::Relaxed) && set_option(socket, libc::SOL_TCP, libc::TCP_ULP, b"tls").is_ok()
    }

    /// Gives it the keys.
    pub(crate) fn begin(socket: TcpStream, keys: &kernel::Keys) -> io::Result<KernelTls> {
        set_option(&socket, libc::SOL_TLS, libc::TLS_TX, &keys.send)?;
        set_option(&socket, libc::SOL_TLS, libc::TLS_RX, &keys.receive)?;
        Ok(KernelTls { socket, sent_bytes: 0 })
    }

    pub(crate) fn is_spent(&self) -> bool {
        self.sent_bytes >= KEY_BYTES_MAX
    }
}

fn set_option(socket: &TcpStream, level: i32, name: i32, value: &[u8]) -> io::Result<()> {
    #[expect(unsafe_code, reason = "rustix lacks these options; the kernel reads the slice, and no further")]
    if unsafe { libc::setsockopt(socket.as_raw_fd(), level, name, value.as_ptr().cast(), value.len() as _) } == 0 {
        return Ok(());
    }
    let error = io::Error::last_os_error();
    let is_passing = matches!(error.kind(), io::ErrorKind::NotConnected | io::ErrorKind::OutOfMemory);
    if !is_passing && !IS_MISSING.swap(true, Ordering::Relaxed) {
        info!(
            "kernel TLS is not available, so fetch responses are encrypted in this process: the tls kernel module is \
             not loaded or is too old ({error})"
        );
    }
    Err(error)
}

/// Sends the alert `close_notify`.
fn say_farewell(socket: &TcpStream) -> io::Result<()> {
    const ALERT: u8 = 21;
    #[repr(C)]
    struct Control(libc::cmsghdr, u8);
    let mut alert = [IoSlice::new(&[1, 0])];
    #[expect(
        unsafe_code,
        reason = "rustix lacks this control message; zeros are valid headers, and all pointers outlive the call"
    )]
    let sent = unsafe {
        let mut control = Control(std::mem::zeroed(), ALERT);
        (control.0.cmsg_level, control.0.cmsg_type) = (libc::SOL_TLS, libc::TLS_SET_RECORD_TYPE);
        control.0.cmsg_len = libc::CMSG_LEN(1) as _;
        let mut message: libc::msghdr = std::mem::zeroed();
        (message.msg_iov, message.msg_iovlen) = (alert.as_mut_ptr().cast(), 1);
        (message.msg_control, message.msg_controllen) = ((&raw mut control).cast(), size_of::<Control>() as _);
        libc::sendmsg(socket.as_raw_fd(), &message, libc::MSG_NOSIGNAL)
    };
    if sent < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

// Not the socket's own `poll_read` and `poll_write`: they take a short step for a socket that is not ready, and here it may be a record's end.
impl AsyncRead for KernelTls {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        loop {
            ready!(self.socket.poll_read_ready(context))?;
            match self.socket.try_read_buf(into) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                // A record that is no data: the peer's farewell, or a new key. Nothing can be read behind either.
                Err(error) if error.raw_os_error() == Some(libc::EIO) => return Poll::Ready(Ok(())),
                read => return Poll::Ready(read.map(drop)),
            }
        }
    }
}

impl AsyncWrite for KernelTls {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        loop {
            ready!(self.socket.poll_write_ready(context))?;
            match self.socket.try_write(bytes) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                written => return Poll::Ready(written.inspect(|count| self.sent_bytes += *count as u64)),
            }
        }
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            ready!(self.socket.poll_write_ready(context))?;
            match self.socket.try_io(tokio::io::Interest::WRITABLE, || say_farewell(&self.socket)) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                said => return Poll::Ready(said),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ends_of_records_are_found_however_they_arrive() {
        let (mut bytes, mut ends) = (Vec::new(), Vec::new());
        for length in [1_u16, 0, 300, 5, 256] {
            bytes.extend([[23, 3, 3].as_slice(), &length.to_be_bytes(), &vec![23; length.into()]].concat());
            ends.push(bytes.len());
        }
        for size in 1..=bytes.len() {
            let (mut records, mut read) = (Records::over(()), 0);
            for piece in bytes.chunks(size) {
                records.place.pass(piece);
                read += piece.len();
                assert_eq!(records.is_between_two(), ends.contains(&read), "{read} bytes in pieces of {size}");
            }
        }
    }
}
