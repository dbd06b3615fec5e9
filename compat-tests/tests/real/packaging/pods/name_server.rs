//! A name server whose answers change, as those of Kubernetes do when a pod comes back.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, UdpSocket},
    sync::Arc,
};

use kedge_real_parts::Host;
use parking_lot::Mutex;

/// Type A, and the only class.
const ADDRESS: [u8; 4] = [0, 1, 0, 1];
const NO_SUCH_NAME: u8 = 3;

/// Answers until the test ends.
#[derive(Clone, Default)]
pub(crate) struct NameServer(Arc<Mutex<BTreeMap<String, Ipv4Addr>>>);

impl NameServer {
    pub(crate) fn start(host: &Host) -> NameServer {
        let server = NameServer::default();
        let socket = host.run(|| UdpSocket::bind((host.address(), 53)).unwrap()).unwrap();
        let names = server.clone();
        std::thread::spawn(move || {
            let mut question = [0; 512];
            while let Ok((size, asker)) = socket.recv_from(&mut question) {
                if let Some(answer) = names.answer(&question[..size]) {
                    // Whoever asked may be gone.
                    let _ = socket.send_to(&answer, asker);
                }
            }
        });
        server
    }

    /// From now on the name has this address, and no other.
    pub(crate) fn set(&self, name: &str, address: Ipv4Addr) {
        self.0.lock().insert(name.to_owned(), address);
    }

    fn answer(&self, question: &[u8]) -> Option<Vec<u8>> {
        let (mut name, mut at) = (Vec::new(), 12);
        while let Some(length) = question.get(at).copied().filter(|length| *length > 0) {
            let label = question.get(at + 1..at + 1 + usize::from(length))?;
            name.push(String::from_utf8_lossy(label).to_lowercase());
            at += 1 + usize::from(length);
        }
        let asked = question.get(at + 1..at + 5)?;
        let address = self.0.lock().get(&name.join(".")).copied();
        let given = address.filter(|_| asked == ADDRESS);
        let mut answer = question[..2].to_vec();
        answer.extend([0x81, 0x80 | if address.is_some() { 0 } else { NO_SUCH_NAME }]);
        answer.extend([0, 1, 0, u8::from(given.is_some()), 0, 0, 0, 0]);
        answer.extend(&question[12..at + 5]);
        if let Some(address) = given {
            // The name of the question, for five seconds.
            answer.extend([0xc0, 12]);
            answer.extend(ADDRESS);
            answer.extend([0, 0, 0, 5, 0, 4]);
            answer.extend(address.octets());
        }
        Some(answer)
    }
}
