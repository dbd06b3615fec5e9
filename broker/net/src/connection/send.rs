//! Writes a response to a connection, with `sendfile` where that is possible.

use std::{
    io::{self, IoSliceMut},
    os::fd::{AsFd, BorrowedFd},
    sync::Arc,
    time::Duration,
};

use bytes::{Buf, BytesMut};
use rustix::io::{Errno, ReadWriteFlags};
use tokio::{
    io::{AsyncWrite, AsyncWriteExt, Interest},
    net::TcpStream,
};

use super::waits::lazy_timeout;
use crate::{
    blocking::may_block,
    connector::Stream,
    limits::{COPY_STEP_BYTES, FRAME_STALL_MAX, JOINED_PART_BYTES, SENDFILE_STEP_BYTES},
    reply::{FileRange, Part, Reply},
    request_metrics::SentBytes,
    response_budget::Charge,
};

/// The page cache holds no less of a file.
const PAGE_BYTES_MIN: u64 = 4096;
/// So much of a file's end counts as cached where the kernel does not say. A consumer fetches that much from a partition by default.
const RECENT_BYTES: u64 = 1 << 20;
/// The parts of a response up to this size are joined without a reallocation.
const SMALL_RESPONSE_BYTES: usize = 256;

/// How long a client may read nothing of a response.
pub(crate) struct Patience {
    /// `connections.max.idle.ms`.
    pub(crate) idle: Duration,
    /// The response's share of the budget. While the budget is used up, the limit is [`FRAME_STALL_MAX`].
    pub(crate) charge: Option<Arc<Charge>>,
}

impl Patience {
    /// Waits for one step of the sending.
    async fn wait_for<T>(&self, step: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        let Some(charge) = &self.charge else { return lazy_timeout(self.idle, step).await? };
        tokio::select! {
            biased;
            done = lazy_timeout(self.idle, step) => done?,
            () = charge.is_needed_after(FRAME_STALL_MAX) => {
                let reason = "the client stopped reading a large response, and other responses need its memory";
                Err(io::Error::new(io::ErrorKind::QuotaExceeded, reason))
            }
        }
    }
}

/// Writes a response; file ranges go from the page cache to the socket without passing through us, unless this process encrypts them.
///
/// A peer that takes nothing for as long as `idle` must not hold a response for ever: `TimedOut`. One that reads slowly gets it all.
pub(crate) async fn write_reply(stream: &mut Stream, mut reply: Reply, idle: Duration) -> io::Result<SentBytes> {
    let patience = &Patience { idle, charge: reply.charge.take() };
    let mut sent = SentBytes::default();
    // Small responses are one write: prefix, header and body are joined, large ones keep their own buffers.
    let mut pending = BytesMut::with_capacity(SMALL_RESPONSE_BYTES);
    // Without it a few records and the bytes around them are three packets, each of which wakes the peer.
    let has_files = reply.parts.iter().any(|part| matches!(part, Part::File(_)));
    let cork = |stream: &Stream, is_corked| match stream {
        Stream::Plain(socket) if has_files => rustix::net::sockopt::set_tcp_cork(socket, is_corked),
        _ => Ok(()),
    };
    cork(stream, true)?;
    while let Some(part) = reply.parts.pop_front() {
        if let Part::Bytes(bytes) = &part {
            sent.copied += bytes.len() as u64;
        }
        match part {
            Part::Bytes(bytes) if bytes.len() <= JOINED_PART_BYTES => pending.extend_from_slice(&bytes),
            Part::Bytes(mut bytes) => {
                send_bytes(stream, &mut pending, patience).await?;
                send_bytes(stream, &mut bytes, patience).await?;
            }
            Part::File(range) => {
                send_bytes(stream, &mut pending, patience).await?;
                match stream {
                    Stream::Plain(socket) => sent.by_sendfile += send_file(socket, range, patience).await?,
                    Stream::KernelTls(tls) => {
                        tls.sent_bytes += u64::from(range.size_bytes);
                        sent.by_sendfile += send_file(&mut tls.socket, range, patience).await?;
                    }
                    Stream::Tls(_) | Stream::Memory(_) => sent.copied += copy_file(stream, range, patience).await?,
                }
            }
        }
    }
    send_bytes(stream, &mut pending, patience).await?;
    cork(stream, false)?;
    // What TLS has taken may not be with the socket yet.
    patience.wait_for(stream.flush()).await?;
    Ok(sent)
}

/// Sends all of `bytes`.
pub(crate) async fn send_bytes(
    socket: &mut (impl AsyncWrite + Unpin),
    bytes: &mut impl Buf,
    patience: &Patience,
) -> io::Result<()> {
    while bytes.has_remaining() {
        if patience.wait_for(socket.write_buf(bytes)).await? == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
    }
    Ok(())
}

/// Sends the whole range, and says how many bytes that were. What has to come from the disk does not hold up
/// the other tasks of this thread.
async fn send_file(socket: &mut TcpStream, range: FileRange, patience: &Patience) -> io::Result<u64> {
    let mut position = range.position;
    let end = range.position + u64::from(range.size_bytes);
    // The end of the step that was last found in memory. A full socket takes a step in several calls.
    let mut in_memory_end = position;
    while position < end {
        patience.wait_for(socket.writable()).await?;
        let mut send_step = |file: BorrowedFd<'_>| {
            let step_end = end.min(position + SENDFILE_STEP_BYTES as u64);
            let is_one_page = position / PAGE_BYTES_MIN == (step_end - 1) / PAGE_BYTES_MIN;
            if position >= in_memory_end
                && is_in_memory(file, position)
                && (is_one_page || is_in_memory(file, step_end - 1))
            {
                in_memory_end = step_end;
            }
            let send_to = |end: u64| {
                rustix::fs::sendfile(socket.as_fd(), file, Some(&mut position.clone()), (end - position) as usize)
            };
            let sent = if position < in_memory_end { send_to(in_memory_end) } else { may_block(|| send_to(step_end)) };
            sent.map_err(io::Error::from)
        };
        match socket.try_io(Interest::WRITABLE, || range.file.with_descriptor(&mut send_step)) {
            Ok(0) => return Err(cut_short()),
            Ok(count) => position += count as u64,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
    }
    Ok(position - range.position)
}

/// Whether a byte of a file can be read without the disk. Asking makes the kernel begin to read, so it is also yes if the disk is done
/// before the call returns.
fn is_in_memory(file: BorrowedFd<'_>, position: u64) -> bool {
    let mut byte = [0];
    match rustix::io::preadv2(file, &mut [IoSliceMut::new(&mut byte)], position, ReadWriteFlags::NOWAIT) {
        Ok(_) => true,
        Err(Errno::AGAIN) => false,
        Err(_) => is_near_end(file, position),
    }
}

/// Before Linux 4.14, and on some file systems, the kernel does not say what is in memory. What was written last usually is.
fn is_near_end(file: BorrowedFd<'_>, position: u64) -> bool {
    rustix::fs::fstat(file).is_ok_and(|stat| stat.st_size as u64 <= position + RECENT_BYTES)
}

/// The same where there is no plain socket.
async fn copy_file(stream: &mut Stream, range: FileRange, patience: &Patience) -> io::Result<u64> {
    let mut buffer = vec![0; COPY_STEP_BYTES.min(range.size_bytes as usize)];
    let mut copied = 0;
    while copied < u64::from(range.size_bytes) {
        let step = buffer.len().min(range.size_bytes as usize - copied as usize);
        let position = range.position + copied;
        let count = range.file.with_descriptor(&mut |file| Ok(read_at(file, &mut buffer[..step], position)?))?;
        if count == 0 {
            return Err(cut_short());
        }
        send_bytes(stream, &mut &buffer[..count], patience).await?;
        copied += count as u64;
    }
    Ok(copied)
}

fn read_at(file: BorrowedFd<'_>, into: &mut [u8], position: u64) -> Result<usize, Errno> {
    match rustix::io::preadv2(file, &mut [IoSliceMut::new(into)], position, ReadWriteFlags::NOWAIT) {
        Ok(count @ 1..) => Ok(count),
        other if other != Err(Errno::AGAIN) && is_near_end(file, position) => rustix::io::pread(file, into, position),
        _ => may_block(|| rustix::io::pread(file, into, position)),
    }
}

/// The log was cut under us: the frame's length has been announced, so the connection cannot go on.
fn cut_short() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "the log file was truncated while the response was being sent")
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Seek, Write};

    use rustix::fs::Advice;

    use super::*;

    const TMPFS: i64 = 0x0102_1994;

    #[test]
    fn only_the_end_of_a_file_counts_as_cached_if_the_kernel_does_not_say() {
        let file = tempfile::NamedTempFile::new().unwrap();
        file.as_file().set_len(3 * RECENT_BYTES).unwrap();
        // The question fails for this descriptor, as it does for all on an old kernel.
        let silent = std::fs::File::options().write(true).open(file.path()).unwrap();
        assert_eq!([0, 1, 2].map(|at| is_in_memory(silent.as_fd(), at * RECENT_BYTES)), [false, false, true]);
    }

    #[test]
    fn what_only_the_disk_has_is_told_from_what_is_in_memory() {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(&[7; 1 << 20]).unwrap();
        assert!(is_in_memory(file.as_fd(), 0));
        file.sync_all().unwrap();
        let is_missed = |_| {
            rustix::fs::fadvise(&file, 0, None, Advice::DontNeed).unwrap();
            !is_in_memory(file.as_fd(), 0)
        };
        let has_disk = rustix::fs::fstatfs(&file).unwrap().f_type as i64 != TMPFS;
        assert_eq!((0..10_000).any(is_missed), has_disk);
        file.rewind().unwrap();
        file.read_exact(&mut [0; 10]).unwrap();
        assert!(is_in_memory(file.as_fd(), 0));
    }
}
