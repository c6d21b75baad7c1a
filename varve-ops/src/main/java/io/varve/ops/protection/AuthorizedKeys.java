// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.engine.replica.Destination;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/// The lines of `authorized_keys` that restrict this host's keys on a backup host.
final class AuthorizedKeys {
  private static final List<String> KEYS = List.of("id_ed25519", "id_ecdsa", "id_rsa");

  private AuthorizedKeys() {}

  /// The first lets this host send. The second is for restores, with a key that is kept elsewhere.
  /// They use the spellings that the manual shows for ssh keys. Their `--sender` keeps hosts from
  /// reading each other's replicas.
  static List<String> lines(OperationContext context, Destination to) throws IOException {
    String line =
        "restrict,command=\"varve %s %s --sender "
            + context.internals().replicas().senderName()
            + "\" %s";
    return List.of(
        line.formatted("disk receive", to.name(), publicKey(context)),
        line.formatted("copy serve", to.name(), "PUBLIC-KEY-FOR-RESTORES"));
  }

  /// Ssh uses the account's home directory, whatever `HOME` is.
  private static String publicKey(OperationContext context) throws IOException {
    if (context.environment().getOrDefault("VARVE_SSH", "").isEmpty()) {
      for (String name : KEYS) {
        Path key = Path.of(System.getProperty("user.home"), ".ssh", name + ".pub");
        if (Files.isReadable(key)) {
          return Files.readString(key).strip();
        }
      }
    }
    return "PUBLIC-KEY-OF-THIS-HOST";
  }
}
