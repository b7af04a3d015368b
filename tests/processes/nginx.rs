//! Tests the nginx configuration in `docs/operations/proxy.md`, with a real nginx in front of a node.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::process::{Command, Stdio};

use reqwest::{RequestBuilder, Url};
use roost_launcher::{Process, free_address};
use tempfile::TempDir;

use crate::files;
use crate::harness::{Cluster, DEADLINE, eventually};

const PAGE: &str = include_str!("../../docs/operations/proxy.md");

struct Nginx {
    address: SocketAddr,
    _process: Process,
    _folder: TempDir,
}

impl Nginx {
    /// Starts it as the page says, but without TLS and on a free port.
    fn start(node: SocketAddr, change: impl Fn(&str) -> String) -> Self {
        let folder = TempDir::new().unwrap();
        let address = free_address();
        let (_, page) = PAGE.split_once("```nginx\n").expect("the page has lines for nginx");
        let lines = page.split("\n```").next().unwrap().lines();
        let lines: Vec<_> = lines.filter(|line| !line.contains("ssl_certificate")).collect();
        let site = lines.join("\n").replace("443 ssl", &address.to_string());
        let site = change(&site.replace("127.0.0.1:7070", &node.to_string()));
        let configuration = format!(
            "daemon off; master_process off; pid nginx.pid; error_log stderr;\n\
             events {{}}\nhttp {{ access_log off;\n{site}\n}}\n"
        );
        fs::write(folder.path().join("nginx.conf"), configuration).unwrap();
        let mut command = Command::new("nginx");
        command.arg("-p").arg(folder.path()).args(["-c", "nginx.conf"]).stdin(Stdio::null());
        let process = Process::start(&mut command).expect("nginx is installed");
        let nginx = Self { address, _process: process, _folder: folder };
        eventually("nginx listens", || TcpStream::connect(address).ok());
        nginx
    }

    /// Opens a WebSocket like a same-origin browser page. Returns the start of the response.
    fn web_page(&self) -> String {
        let mut stream = TcpStream::connect(self.address).unwrap();
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        write!(
            stream,
            "GET /v1/ws HTTP/1.1\r\nHost: {0}\r\nOrigin: http://{0}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
            self.address
        )
        .unwrap();
        let mut status = [0; 12];
        stream.read_exact(&mut status).unwrap();
        String::from_utf8(status.into()).unwrap()
    }
}

#[test]
#[ignore = "needs nginx"]
fn a_web_page_connects_through_nginx() {
    let cluster = Cluster::start(1, &[]);
    let nginx = Nginx::start(cluster.address(0), str::to_owned);
    assert_eq!(nginx.web_page(), "HTTP/1.1 101");

    // The manual is right about the `Host` line, and the log names the fix.
    let without_host = |site: &str| site.replace("proxy_set_header Host $http_host;", "");
    let nginx = Nginx::start(cluster.address(0), without_host);
    assert_eq!(nginx.web_page(), "HTTP/1.1 403");
    assert!(cluster.log_output(0).contains("allowed_origins"), "{}", cluster.log_output(0));
}

#[test]
#[ignore = "needs nginx and curl"]
fn curl_uploads_a_file_and_reads_ranges_through_nginx() {
    let (cluster, bytes) = (files::start(1, &[]), files::content(3 << 20));
    let (nginx, file) =
        (Nginx::start(cluster.address(0), str::to_owned), cluster.folder().join("file"));
    fs::write(&file, &bytes).unwrap();
    let token = cluster.token(&["alice"]);
    let curl = |path: &str, arguments: &[&str]| {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail", "--noproxy", "*", "--oauth2-bearer", &token])
            .args(arguments);
        let output = curl.arg(format!("http://{}/v1/files{path}", nginx.address)).output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {}", output.status);
        output.stdout
    };
    let (file, form) = (file.to_str().unwrap(), format!("file=@{}", file.display()));
    for answer in
        [curl("?name=a", &["-X", "POST", "-T", file]), curl("?size=3145728", &["-F", &form])]
    {
        let answer: serde_json::Value = serde_json::from_slice(&answer).unwrap();
        let path = format!("/{}", answer["file"]["id"].as_str().unwrap());
        assert!(curl(&path, &[]) == bytes);
        assert!(curl(&path, &["--range", "1048570-2097160"]) == bytes[1_048_570..=2_097_160]);
    }
}

#[test]
#[ignore = "needs nginx"]
fn a_resumable_upload_stays_under_a_path_prefix() {
    let mut spans = include_str!("../../docs/files.md").split('`');
    let redirect =
        spans.find(|it| it.starts_with("proxy_redirect")).expect("the page has that line");
    let cluster = files::start(1, &[]);
    let nginx = Nginx::start(cluster.address(0), |site| {
        site.replace("location /v1/", "location /chat/v1/")
            .replace("http://roost;", &format!("http://roost/v1/; {redirect}"))
    });
    let (client, token) = (reqwest::Client::new(), cluster.token(&["alice"]));
    let tus = |request: RequestBuilder, requested| {
        let request = request.bearer_auth(&token).header("tus-resumable", "1.0.0");
        files::header(&cluster, request, requested).unwrap()
    };
    let endpoint = Url::parse(&format!("http://{}/chat/v1/uploads", nginx.address)).unwrap();
    let location = tus(client.post(endpoint.clone()).header("upload-length", 3), "location");
    let patch = client
        .patch(endpoint.join(&location).unwrap())
        .header("upload-offset", 0)
        .header("content-type", "application/offset+octet-stream");
    assert_eq!(tus(patch.body("abc"), "upload-offset"), "3");
}
