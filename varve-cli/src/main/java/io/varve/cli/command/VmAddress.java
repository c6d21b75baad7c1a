// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.image.words.ShellWord;
import java.nio.file.Path;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// How a VM is reached, as a user says it: by an option, or by the address that a refusal prints.
final class VmAddress {
  static final String QMP = "qmp:";
  private static final String LIBVIRT = "libvirt:";

  private VmAddress() {}

  /// The address for the engine. A socket is named from the root: other commands run elsewhere.
  ///
  /// @throws UsageException if not exactly one of the three is there
  static String of(@Nullable String address, @Nullable String qmp, @Nullable String libvirt) {
    long ways = Stream.of(address, qmp, libvirt).filter(Objects::nonNull).count();
    if (ways != 1) {
      throw unclear("vm add needs exactly one address, not " + ways);
    }
    if (libvirt != null) {
      return LIBVIRT + libvirt;
    }
    if (qmp != null) {
      return socket(qmp);
    }
    String given = Objects.requireNonNull(address);
    if (given.indexOf(':') < 0) {
      throw new UsageException(
          "'%s' is not a VM address".formatted(given),
          "write qmp:SOCKET or libvirt:DOMAIN, or use --qmp SOCKET or --libvirt DOMAIN");
    }
    return given.startsWith(QMP) ? socket(given.substring(QMP.length())) : given;
  }

  static boolean isLibvirt(String address) {
    return address.startsWith(LIBVIRT);
  }

  /// An order to libvirt as a user types it. Another libvirt than the system's is named by its URI.
  ///
  /// @param address of a domain
  static String virsh(String address, String order) {
    int uri = address.indexOf('#');
    String where =
        uri < 0 ? "" : "-c %s ".formatted(ShellWord.of(address.substring(LIBVIRT.length(), uri)));
    String domain = address.substring(uri < 0 ? LIBVIRT.length() : uri + 1);
    return "virsh %s%s %s".formatted(where, order, ShellWord.of(domain));
  }

  private static UsageException unclear(String message) {
    return new UsageException(
        message, "write: varve vm add NAME --qmp SOCKET, or varve vm add NAME --libvirt DOMAIN");
  }

  private static String socket(String path) {
    return path.isEmpty() ? QMP : QMP + Path.of(path).toAbsolutePath().normalize();
  }
}
