// SPDX-License-Identifier: Apache-2.0
package io.varve.server.etcd;

import io.varve.engine.file.AtomicFile;
import io.varve.engine.file.PrivateFiles;
import io.varve.ops.io.Folders;
import io.varve.server.etcd.EtcdMembers.EtcdMember;
import io.varve.server.tls.CertificateAuthority;
import io.varve.server.tls.ClusterCredentials;
import java.io.IOException;
import java.math.BigInteger;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/// The files and the process of this host's etcd member. Thread-safe.
///
/// The host runs etcd exactly while `etcd.env` exists, so that it starts without a quorum.
public final class LocalEtcd {
  static final String DATA = "data";
  static final String LOG = "etcd.log";

  private static final Duration BETWEEN_CHECKS = Duration.ofSeconds(3);

  private final Path directory;
  private final Path settings;
  private final EtcdLauncher launcher;
  private long checked = System.nanoTime() - BETWEEN_CHECKS.toNanos();

  public LocalEtcd(Path directory) throws IOException {
    this.directory = directory;
    this.settings = directory.resolve("etcd.env");
    this.launcher = EtcdLauncher.of(directory);
  }

  /// What etcd needs to know of this host.
  public record Identity(String name, URI clientUrl, URI peerUrl, ClusterCredentials credentials) {}

  /// Starts the first member of a new cluster.
  public synchronized void bootstrap(Identity self) throws IOException {
    Map<String, String> variables = configure(self, self.name() + "=" + self.peerUrl());
    // Under systemd the file is the only way to pass a setting.
    variables.put("ETCD_INITIAL_CLUSTER_STATE", "new");
    write(variables);
    start();
  }

  /// Call it once the first member answers. If it then loses its data, it fails to start instead of
  /// forming a second, empty cluster.
  public synchronized void bootstrapped() throws IOException {
    Map<String, String> variables = read();
    variables.put("ETCD_INITIAL_CLUSTER_STATE", "existing");
    write(variables);
  }

  /// Starts a member that was just added to these.
  public synchronized void join(Identity self, List<EtcdMember> members) throws IOException {
    String all =
        members.stream()
            .map(each ->
                (each.peerUrl().equals(self.peerUrl()) ? self.name() : each.id())
                    + "="
                    + each.peerUrl())
            .collect(Collectors.joining(","));
    write(configure(self, all));
    start();
  }

  private Map<String, String> configure(Identity self, String members) throws IOException {
    retire();
    PrivateFiles.createFolder(directory);
    ClusterCredentials credentials = self.credentials();
    String authority = store("ca.crt", credentials.authority());
    String certificate = store("host.crt", credentials.certificate());
    String key = store("host.key", credentials.key());
    if (!Files.exists(revocations())) {
      revoke(credentials, Set.of());
    }
    Map<String, String> variables = new TreeMap<>();
    for (String side : List.of("ETCD_", "ETCD_PEER_")) {
      variables.put(side + "TRUSTED_CA_FILE", authority);
      variables.put(side + "CERT_FILE", certificate);
      variables.put(side + "KEY_FILE", key);
      variables.put(side + "CLIENT_CERT_AUTH", "true");
    }
    variables.put("ETCD_CLIENT_CRL_FILE", revocations().toString());
    variables.put("ETCD_PEER_CRL_FILE", revocations().toString());
    // A host with several addresses may connect from any of them.
    variables.put("ETCD_EXPERIMENTAL_PEER_SKIP_CLIENT_SAN_VERIFICATION", "true");
    variables.put("ETCD_NAME", self.name());
    variables.put("ETCD_LISTEN_CLIENT_URLS", self.clientUrl().toString());
    variables.put("ETCD_ADVERTISE_CLIENT_URLS", self.clientUrl().toString());
    variables.put("ETCD_LISTEN_PEER_URLS", self.peerUrl().toString());
    variables.put("ETCD_INITIAL_ADVERTISE_PEER_URLS", self.peerUrl().toString());
    variables.put("ETCD_INITIAL_CLUSTER", members);
    variables.put("ETCD_INITIAL_CLUSTER_STATE", "existing");
    // A member that returns from a partition does not force an election.
    variables.put("ETCD_PRE_VOTE", "true");
    // The strict check refuses even a learner while any voter is down.
    variables.put("ETCD_STRICT_RECONFIG_CHECK", "false");
    variables.put("ETCD_AUTO_COMPACTION_RETENTION", "1h");
    variables.put("ETCD_LOGGER", "zap");
    variables.put("ETCD_LOG_LEVEL", "warn");
    return variables;
  }

  private String store(String name, String content) throws IOException {
    AtomicFile.of(directory.resolve(name)).write(content);
    return directory.resolve(name).toString();
  }

  private void write(Map<String, String> variables) throws IOException {
    AtomicFile.of(settings)
        .write(
            variables.entrySet().stream()
                .map(each -> each.getKey() + "=" + each.getValue() + "\n")
                .collect(Collectors.joining()));
  }

  private Map<String, String> read() throws IOException {
    Map<String, String> variables = new TreeMap<>();
    for (String line : Files.readAllLines(settings)) {
      String[] parts = line.split("=", 2);
      if (parts.length == 2 && line.startsWith("ETCD_")) {
        variables.put(parts[0], parts[1]);
      }
    }
    return variables;
  }

  /// Replaces the revocation list, which etcd reads for each new connection.
  public synchronized void revoke(ClusterCredentials credentials, Set<BigInteger> serials)
      throws IOException {
    PrivateFiles.createFolder(directory);
    AtomicFile.of(revocations()).write(CertificateAuthority.revocationList(credentials, serials));
  }

  private Path revocations() {
    return directory.resolve("revoked.crl");
  }

  /// True if this host is set up to run etcd.
  public boolean isConfigured() {
    return Files.exists(settings);
  }

  /// False if the member has lost its log, and must be removed and added again.
  public synchronized boolean isIntact() throws IOException {
    return isConfigured()
        && (Files.isDirectory(directory.resolve(DATA).resolve("member/wal"))
            || launcher.isRunning());
  }

  /// Starts etcd if it is configured and not running. Returns true if it did.
  public synchronized boolean supervise() throws IOException {
    if (!isConfigured() || System.nanoTime() - checked < BETWEEN_CHECKS.toNanos()) {
      return false;
    }
    checked = System.nanoTime();
    if (launcher.isRunning()) {
      return false;
    }
    start();
    return true;
  }

  private void start() throws IOException {
    checked = System.nanoTime();
    launcher.start(read());
  }

  /// Stops etcd and deletes its data.
  public synchronized void retire() throws IOException {
    if (Files.isDirectory(directory)) {
      AtomicFile.of(settings).delete();
      launcher.stop();
      if (Files.isDirectory(directory.resolve(DATA))) {
        Folders.delete(directory.resolve(DATA));
      }
    }
  }

  public boolean isRunning() throws IOException {
    return launcher.isRunning();
  }

  /// The last line of etcd's log, or where to find it.
  public String lastLogLine() throws IOException {
    Path file = directory.resolve(LOG);
    List<String> lines = Files.exists(file) ? Files.readAllLines(file) : List.of();
    return lines.stream()
        .filter(line -> !line.isBlank() && !line.startsWith("\t"))
        .reduce("see " + log(), (_, last) -> last);
  }

  /// Where an administrator finds etcd's log.
  public String log() {
    return launcher.log();
  }
}
