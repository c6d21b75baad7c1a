// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.host;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.text.Names;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The identity under which this host appears in a pool's rows.
///
/// The ID is derived from the machine ID and the host name, because cloned machines often share one
/// of the two. All homes of a host therefore agree on it without storing it.
///
/// @param id stays the same across reboots
/// @param name for messages
/// @param bootId changes with each reboot
public record LocalHost(UUID id, String name, UUID bootId) {
  /// An optional file in the home whose content replaces the host name and the machine ID. It gives
  /// a container, whose host name changes with each start, a stable identity.
  public static final String NAME_FILE = "host-name";

  /// The file in the home that holds the ID of its cluster, while it is a member of one.
  public static final String CLUSTER_FILE = "cluster/id";

  private static final Path MACHINE_ID = Path.of("/etc/machine-id");
  private static final Path HOST_NAME = Path.of("/proc/sys/kernel/hostname");
  private static final Path BOOT_ID = Path.of("/proc/sys/kernel/random/boot_id");

  /// Reads the identity of the host that uses `home`.
  public static LocalHost of(Path home) throws IOException {
    String boot = read(BOOT_ID);
    Path configured = home.resolve(NAME_FILE);
    if (Files.exists(configured)) {
      String name = read(configured);
      return new LocalHost(derive("", name), name, derive(boot, name));
    }
    String name = read(HOST_NAME);
    String machine = Files.exists(MACHINE_ID) ? read(MACHINE_ID) : "";
    return new LocalHost(derive(machine, name), name, UUID.fromString(boot));
  }

  /// The name that a host has in the commands of its ssh keys on a backup host.
  public static String senderName(String host) {
    String name = host.replaceAll("[^A-Za-z0-9.-]", "-");
    return Names.isValid(name) ? name : "HOST";
  }

  /// The cluster of which the host that uses `home` is a member, or null.
  public static @Nullable UUID clusterOf(Path home) throws IOException {
    Path file = home.resolve(CLUSTER_FILE);
    try {
      return UUID.fromString(read(file));
    } catch (NoSuchFileException _) {
      return null;
    } catch (IllegalArgumentException e) {
      throw new IOException(file + " does not contain the ID of a cluster", e);
    }
  }

  /// True if a row with these IDs was written by this host. The boot ID recognizes a host that was
  /// renamed while it ran.
  public boolean is(UUID hostId, UUID hostBootId) {
    return id.equals(hostId) || bootId.equals(hostBootId);
  }

  private static UUID derive(String scope, String name) {
    return UUID.nameUUIDFromBytes(("varve\n" + scope + "\n" + name).getBytes(UTF_8));
  }

  /// Reads in one call: files in `/proc/sys` return nothing at an offset.
  private static String read(Path file) throws IOException {
    try (var in = Files.newInputStream(file)) {
      byte[] bytes = new byte[256];
      return new String(bytes, 0, Math.max(0, in.read(bytes)), UTF_8).strip();
    }
  }
}
