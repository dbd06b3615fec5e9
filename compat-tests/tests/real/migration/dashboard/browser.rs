//! Headless Chromium, driven over the DevTools protocol on a pipe. It can resolve no host name.

use std::{
    fs::File,
    io::{BufRead as _, BufReader, Write as _},
    os::unix::process::CommandExt as _,
    path::Path,
    process::{Child, Command, Stdio},
    sync::mpsc::{Receiver, channel},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kedge_harness::{SOON, wait_for};
use kedge_real_parts::TestSite;
use rustix::process::{Pid, Signal, geteuid, kill_process_group};
use serde_json::{Value, json};

/// Chromium reads commands from descriptor 3, and answers on 4.
const START: &str = r#"exec chromium "$@" 3<&0 4>&1 0</dev/null 1>&2"#;
const FLAGS: [&str; 11] = [
    "--headless",
    "--remote-debugging-pipe",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-breakpad",
    "--disable-sync",
    "--no-first-run",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
];

pub(super) struct Browser {
    process: Child,
    messages: Receiver<Value>,
    session: Option<Value>,
    last_id: u64,
    /// What the page has done so far, such as its requests.
    events: Vec<Value>,
}

impl Browser {
    pub(super) fn start(site: &TestSite) -> Browser {
        let profile = site.unique_directory("chromium").unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", START, "sh"]).args(FLAGS).arg(format!("--user-data-dir={}", profile.display()));
        if geteuid().is_root() {
            // Chromium does not start as root otherwise.
            command.arg("--no-sandbox");
        }
        command.env("HOME", &profile).stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0);
        let mut process = command.stderr(File::create(site.log_file("chromium")).unwrap()).spawn().unwrap();
        let (sender, messages) = channel();
        let frames = BufReader::new(process.stdout.take().unwrap()).split(0).map_while(Result::ok);
        std::thread::spawn(move || frames.for_each(|frame| _ = sender.send(serde_json::from_slice(&frame).unwrap())));
        let mut browser = Browser { process, messages, session: None, last_id: 0, events: Vec::new() };
        let target = browser.call("Target.createTarget", json!({ "url": "about:blank" }))["targetId"].take();
        let mut attached = browser.call("Target.attachToTarget", json!({ "targetId": target, "flatten": true }));
        browser.session = Some(attached["sessionId"].take());
        browser.call("Network.enable", json!({}));
        browser
    }

    fn call(&mut self, method: &str, params: Value) -> Value {
        self.last_id += 1;
        let mut request = json!({ "id": self.last_id, "method": method, "params": params });
        if let Some(session) = &self.session {
            request["sessionId"] = session.clone();
        }
        self.process.stdin.as_ref().unwrap().write_all(format!("{request}\0").as_bytes()).unwrap();
        loop {
            let mut message = self.messages.recv_timeout(SOON).expect("Chromium answers");
            if message["id"] == self.last_id {
                assert!(message.get("error").is_none(), "{method}: {message}");
                return message["result"].take();
            }
            self.events.push(message);
        }
    }

    pub(super) fn open(&mut self, url: &str) {
        self.call("Page.navigate", json!({ "url": url }));
        self.wait_for_text("h1", "");
    }

    pub(super) fn evaluate(&mut self, expression: &str) -> Value {
        let mut answer = self.call("Runtime.evaluate", json!({ "expression": expression, "returnByValue": true }));
        assert!(answer.get("exceptionDetails").is_none(), "{expression}: {answer}");
        answer["result"]["value"].take()
    }

    /// The text of the first element that matches, unless there is none or it is hidden.
    pub(super) fn text(&mut self, selector: &str) -> Option<String> {
        let expression =
            format!("(it => it?.checkVisibility() ? it.innerText : null)(document.querySelector({selector:?}))");
        self.evaluate(&expression).as_str().map(str::to_owned)
    }

    pub(super) fn wait_for_text(&mut self, selector: &str, wanted: &str) {
        wait_for(format!("{selector} shows {wanted:?}"), || match self.text(selector) {
            Some(text) if text.contains(wanted) => Ok(()),
            _ => Err(format!("{:?}", self.text("body"))),
        });
    }

    /// Every address that the page has asked for.
    pub(super) fn requested_urls(&self) -> Vec<&str> {
        let requests = self.events.iter().filter(|event| event["method"] == "Network.requestWillBeSent");
        requests.filter_map(|event| event["params"]["request"]["url"].as_str()).collect()
    }

    /// Sets the width of the window, checks that the page fits into it, and saves a picture of the whole page.
    pub(super) fn screenshot(&mut self, width: u32, file: &Path) {
        let resize = |browser: &mut Browser, height: Value| {
            let metrics = json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
            browser.call("Emulation.setDeviceMetricsOverride", metrics);
        };
        resize(self, json!(600));
        let height = self.evaluate("document.documentElement.scrollHeight");
        resize(self, height);
        let used = self.evaluate("document.documentElement.scrollWidth");
        let picture = self.call("Page.captureScreenshot", json!({ "format": "png" }));
        std::fs::write(file, STANDARD.decode(picture["data"].as_str().unwrap()).unwrap()).unwrap();
        assert!(used.as_u64().unwrap() <= u64::from(width), "the page needs {used} of {width} pixels");
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let _has_ended = kill_process_group(Pid::from_child(&self.process), Signal::KILL);
        let _status = self.process.wait();
    }
}
