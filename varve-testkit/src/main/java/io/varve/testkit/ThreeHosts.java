// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.Assumptions;

/// Three hosts in namespaces that share a real distributed file system; see `dev/three-hosts`.
///
/// It needs root and the file system's Debian packages. Without them a test is skipped, or fails if
/// `CI=true`.
public final class ThreeHosts implements Closeable {
  /// Where every host has mounted the file system.
  public static final Path MOUNT = Path.of("/mnt/pool");

  /// The shared file system.
  public enum Store {
    CEPH("/usr/bin/ceph-fuse"),
    GLUSTER("/usr/sbin/glusterd");

    private final String program;

    Store(String program) {
      this.program = program;
    }
  }

  private final Path script;
  private final Path bed;

  private ThreeHosts(Path script, Path bed) {
    this.script = script;
    this.bed = bed;
  }

  /// Starts the hosts.
  ///
  /// @param checkout the root of the source tree
  /// @param folder for the bed's files; all hosts see it at the same path
  public static ThreeHosts start(Path checkout, Path folder, Store store) throws IOException {
    if (!"true".equals(System.getenv("CI"))) {
      Assumptions.assumeTrue(
          System.getProperty("user.name").equals("root") && Files.exists(Path.of(store.program)),
          "three hosts need root and " + store.program);
    }
    ThreeHosts hosts = new ThreeHosts(checkout.resolve("dev/three-hosts"), folder.resolve("bed"));
    hosts.control("up", store.name().toLowerCase(Locale.ROOT));
    return hosts;
  }

  /// The command line that runs `command` on a host (1 to 3), with that host's `VARVE_HOME`.
  public List<String> command(int host, String... command) {
    List<String> line =
        new ArrayList<>(List.of(script.toString(), bed.toString(), "run", Integer.toString(host)));
    line.addAll(List.of(command));
    return line;
  }

  /// Runs a command on a host, whatever its exit code.
  public ToolRun run(int host, String... command) throws IOException {
    return ToolRun.of(command(host, command));
  }

  /// Cuts a host off from CephFS, and passes its locks to the others.
  public void evict(int host) throws IOException {
    control("disconnect", Integer.toString(host));
    control("evict", Integer.toString(host));
  }

  /// Brings an evicted host back. Its old descriptors stay dead, and new ones work.
  public void readmit(int host) throws IOException {
    control("connect", Integer.toString(host));
    control("remount", Integer.toString(host));
  }

  /// Kills every process on the hosts.
  @Override
  public void close() throws IOException {
    if (Files.exists(bed)) {
      ToolRun.of(List.of(script.toString(), bed.toString(), "down")).ok();
    }
  }

  private void control(String action, String argument) throws IOException {
    ToolRun.of(List.of(script.toString(), bed.toString(), action, argument)).ok();
  }
}
