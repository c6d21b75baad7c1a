// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// A real S3 server on the loopback interface. `-Dvarve.s3` selects `minio`, `seaweedfs` or
/// `radosgw`. As `minio-tls` or `radosgw-tls`, it serves TLS with a certificate of its own.
public final class S3Server implements AutoCloseable {
  public static final String KEY_ID = "varvetestkey";
  public static final String SECRET = "s3cr3t-of-the-test";
  public static final String CREDENTIALS =
      "AWS_ACCESS_KEY_ID=" + KEY_ID + "\nAWS_SECRET_ACCESS_KEY=" + SECRET + "\n";

  /// MinIO also answers to this name and to `BUCKET.` before it, through a [FaultyProxy].
  public static final String DOMAIN = "s3.varve.localhost";

  private static final Duration START = Duration.ofSeconds(90);

  private final String kind;
  private final Path folder;
  private final int port;
  private final List<Process> processes = new ArrayList<>();

  public S3Server(Path folder) throws IOException {
    this(folder, System.getProperty("varve.s3", "minio"));
  }

  public S3Server(Path folder, String kind) throws IOException {
    this.kind = kind;
    this.folder = folder;
    this.port = freePort();
    Files.createDirectories(folder.resolve("data"));
    try {
      createCertificate();
      switch (kind) {
        case "minio", "minio-tls" -> start(minio());
        case "seaweedfs" -> start(seaweed());
        case "radosgw", "radosgw-tls" -> startRadosGateway();
        default -> throw new IllegalArgumentException("varve.s3 names no server: " + kind);
      }
      awaitReady();
    } catch (IOException | RuntimeException | AssertionError e) {
      close();
      throw e;
    }
  }

  private void start(List<String> command) throws IOException {
    DaemonLogs.watch(folder.resolve("log"));
    ProcessBuilder builder = new ProcessBuilder(command);
    builder.environment().clear();
    builder
        .environment()
        .putAll(
            Map.of(
                "HOME",
                folder.toString(),
                "MINIO_ROOT_USER",
                KEY_ID,
                "MINIO_ROOT_PASSWORD",
                SECRET,
                "MINIO_DOMAIN",
                DOMAIN,
                "MINIO_UPDATE",
                "off",
                "MINIO_BROWSER",
                "off"));
    processes.add(
        builder
            .directory(folder.toFile())
            .redirectErrorStream(true)
            .redirectOutput(ProcessBuilder.Redirect.appendTo(folder.resolve("log").toFile()))
            .start());
  }

  public boolean isMinio() {
    return kind.startsWith("minio");
  }

  private static int freePort() throws IOException {
    try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      return socket.getLocalPort();
    }
  }

  private void createCertificate() throws IOException {
    Path certificates = Files.createDirectories(folder.resolve("certs"));
    if (certificate() != null) {
      String request =
          "openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=s3 -keyout private.key"
              + " -out public.crt -addext subjectAltName=IP:127.0.0.1"
              + ",DNS:%s,DNS:*.%<s".formatted(DOMAIN);
      ToolRun.of(List.of(request.split(" ")), certificates, "").ok();
    }
  }

  private List<String> minio() {
    return List.of(
        Tools.require("minio").toString(),
        "server",
        "--address=127.0.0.1:" + port,
        "--certs-dir=" + folder.resolve("certs"),
        "data");
  }

  private List<String> seaweed() throws IOException {
    Files.writeString(
        folder.resolve("users.json"),
        """
        {"identities": [{"name": "test", "actions": ["Admin", "Read", "Write", "List"],
          "credentials": [{"accessKey": "%s", "secretKey": "%s"}]}]}
        """
            .formatted(KEY_ID, SECRET));
    List<String> command = new ArrayList<>(List.of(Tools.require("weed").toString()));
    String options =
        "server -dir=data -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -volume.max=400"
            + " -master.volumeSizeLimitMB=64 -s3 -s3.port.iceberg=0 -s3.config=users.json";
    command.addAll(List.of(options.split(" ")));
    for (String service : List.of("master", "volume", "filer", "s3")) {
      command.add("-%s.port=%d".formatted(service, service.equals("s3") ? port : freePort()));
      command.add("-%s.port.grpc=%d".formatted(service, freePort()));
    }
    return command;
  }

  /// A Ceph cluster of one monitor and one OSD, which keeps its objects in memory.
  private void startRadosGateway() throws IOException {
    Tools.require("radosgw");
    UUID cluster = UUID.randomUUID();
    UUID osd = UUID.randomUUID();
    String monitor = "[v2:127.0.0.1:%d]".formatted(freePort());
    String frontend =
        certificate() == null
            ? "endpoint=127.0.0.1:" + port
            : "ssl_endpoint=127.0.0.1:%d ssl_certificate=%s ssl_private_key=%s"
                .formatted(port, certificate(), folder.resolve("certs/private.key"));
    Files.writeString(
        folder.resolve("ceph.conf"),
        """
        [global]
        fsid = %s
        mon_host = %s
        rgw_frontends = beast %s
        run_dir = %s
        mon_data = %<s/mon
        osd_data = %<s/data
        rgw_data = %<s
        crash_dir = %<s
        log_file = %<s/$name.log
        mon_cluster_log_file = %<s/cluster.log
        admin_socket =
        auth_cluster_required = none
        auth_service_required = none
        auth_client_required = none
        ms_mon_client_mode = crc
        mon_data_avail_crit = 1
        paxos_propose_interval = 0.05
        osd_objectstore = memstore
        osd_crush_chooseleaf_type = 0
        osd_pool_default_size = 1
        osd_pool_default_pg_num = 1
        osd_pool_default_pg_autoscale_mode = off
        [osd]
        public_addr = 127.0.0.1
        cluster_addr = 127.0.0.1
        """
            .formatted(cluster, monitor, frontend, folder));
    run(
        "monmaptool --create --fsid %s --enable-all-features --addv a %s map"
            .formatted(cluster, monitor));
    run("ceph-mon --id a --mkfs --monmap map");
    start(ceph("ceph-mon --id a -f"));
    run("ceph osd new " + osd);
    run("ceph-osd --id 0 --mkfs --osd-uuid " + osd);
    start(ceph("ceph-osd --id 0 -f"));
    run(
        "radosgw-admin user create --uid test --display-name test --access-key %s --secret %s"
            .formatted(KEY_ID, SECRET));
    start(ceph("radosgw -f"));
  }

  private List<String> ceph(String line) {
    List<String> command = new ArrayList<>(List.of(line.split(" ")));
    command.set(0, Tools.require(command.getFirst()).toString());
    command.add("--conf=" + folder.resolve("ceph.conf"));
    return command;
  }

  private void run(String line) throws IOException {
    ToolRun.of(ceph(line), folder, "").ok();
  }

  private void awaitReady() throws IOException {
    long end = System.nanoTime() + START.toNanos();
    try {
      while (request("PUT", "/ready").exit() != 0) {
        if (processes.getLast().waitFor(100, TimeUnit.MILLISECONDS)
            || System.nanoTime() - end > 0) {
          throw new AssertionError(
              kind + " did not start: " + Files.readString(folder.resolve("log")));
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted while waiting for " + kind, e);
    }
  }

  public int port() {
    return port;
  }

  /// The file with the server's certificate; null without TLS.
  public @Nullable Path certificate() {
    return kind.endsWith("-tls") ? folder.resolve("certs/public.crt") : null;
  }

  private String endpoint() {
    return (certificate() == null ? "http" : "https") + "://127.0.0.1:" + port;
  }

  /// Creates a bucket, and returns its location in restic's syntax.
  public String bucket(String name, boolean objectLock) throws IOException {
    request("PUT", "/" + name, "-H", "x-amz-bucket-object-lock-enabled: " + objectLock).ok();
    return "s3:" + endpoint() + "/" + name;
  }

  /// Gives a bucket a lifecycle rule for its noncurrent versions.
  public void expireOldVersions(String bucket) throws IOException {
    String rules =
        "<LifecycleConfiguration><Rule><ID>old</ID><Status>Enabled</Status><Filter><Prefix></Prefix></Filter>"
            + "<NoncurrentVersionExpiration><NoncurrentDays>30</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>";
    String digest;
    try {
      digest =
          Base64.getEncoder()
              .encodeToString(
                  MessageDigest.getInstance("MD5").digest(rules.getBytes(StandardCharsets.UTF_8)));
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException(e);
    }
    request(
            "PUT",
            "/" + bucket + "?lifecycle=",
            "-H",
            "Content-MD5: " + digest,
            "--data-binary",
            rules)
        .ok();
  }

  public Restic restic(String location) {
    Path certificate = certificate();
    return new Restic(
        location, certificate == null ? List.of() : List.of("--cacert", certificate.toString()));
  }

  /// Sends a signed request with curl, which exits with 22 for an HTTP error.
  public ToolRun request(String method, String path, String... options) throws IOException {
    List<String> command =
        new ArrayList<>(List.of("curl", "-sS", "--fail-with-body", "--noproxy", "*", "-X", method));
    command.addAll(List.of("--aws-sigv4", "aws:amz:us-east-1:s3", "-u", KEY_ID + ":" + SECRET));
    command.addAll(List.of("-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"));
    command.addAll(restic("").options());
    command.addAll(List.of(options));
    command.add(endpoint() + path);
    return ToolRun.of(command);
  }

  /// The current keys of a bucket that begin with a prefix without a slash.
  public List<String> keys(String bucket, String prefix) throws IOException {
    String listing = request("GET", "/" + bucket + "?list-type=2&prefix=" + prefix).ok().out();
    return Pattern.compile("<Key>([^<]*)</Key>")
        .matcher(listing)
        .results()
        .map(key -> key.group(1))
        .toList();
  }

  @Override
  public void close() {
    processes.reversed().forEach(process -> process.destroyForcibly().onExit().join());
  }
}
