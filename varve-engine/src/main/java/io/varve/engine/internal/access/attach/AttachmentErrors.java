// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.attach;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.serve.Attachment;
import io.varve.engine.shared.DiskOwner;
import io.varve.image.words.ShellWord;
import java.util.Objects;

/// The messages about a disk that is attached.
public final class AttachmentErrors {
  private AttachmentErrors() {}

  /// The command that revokes the attachment.
  public static String force(Attachment row) {
    return "varve detach " + ShellWord.of(row.export().toString()) + " --force";
  }

  /// The state, to follow "is".
  public static String describe(Attachment row) {
    String host = "host '" + row.owner().hostName() + "'";
    return switch (row.state()) {
      case CONNECTED -> "attached to varve serve on " + host;
      case AWAITING_RECONNECT -> "reserved for a VM that is waiting for varve serve on " + host;
      case RESET_PENDING -> "being reverted by varve serve on " + host;
      case REVOKED -> "detached by force from " + host;
    };
  }

  public static BusyException otherHost(Attachment row) {
    return new BusyException(
        ProblemCode.BUSY,
        "disk '%s' is %s".formatted(row.export(), describe(row)),
        "Run the command on that host. If it is down for good, take the disk from it: "
            + force(row));
  }

  static BusyException otherHost(DiskOwner owner) {
    String host = owner.host().name();
    return new BusyException(
        ProblemCode.BUSY,
        "disk '%s' is in use on host '%s'".formatted(owner.address(), host),
        "Run the command on that host. If it is down for good, take the disk from it: varve detach "
            + ShellWord.of(owner.address().toString())
            + " --force");
  }

  static BusyException moving(DiskOwner owner) {
    return new BusyException(
        ProblemCode.BUSY,
        "disk '%s' is migrating to host '%s'"
            .formatted(owner.address(), Objects.requireNonNull(owner.target()).name()),
        owner.vm() == null
            ? "Try again when the migration has finished."
            : "Wait for the migration. If it was interrupted, run 'varve vm migrate %s --finish', or: varve vm migrate %s --abort"
                .formatted(owner.vm(), owner.vm()));
  }

  static BusyException ownerChanged(DiskOwner expected) {
    return new BusyException(
        ProblemCode.CONFLICT,
        "the owner of disk '%s' has changed".formatted(expected.address()),
        "Try again.");
  }

  static BusyException otherServer(Attachment row) {
    return new BusyException(
        ProblemCode.BUSY,
        "disk '%s' is attached to another server of this host, %s"
            .formatted(row.export(), row.owner().server()),
        "Use that server, or take the disk from it: " + force(row));
  }

  /// For a disk of this host that no server has open.
  public static BusyException awaited(Attachment row) {
    return new BusyException(
        ProblemCode.BUSY,
        "a VM that had disk '%s' from varve serve may be waiting to reconnect"
            .formatted(row.export()),
        "Shut the VM down, start varve serve if it is not running, and try again after 30 seconds."
            + " Or take the disk from the VM: "
            + force(row));
  }

  static BusyException stillOpen(Attachment row) {
    return new BusyException(
        ProblemCode.BUSY,
        "the attachment of disk '%s' is revoked, but host '%s' still has its file locked"
            .formatted(row.export(), row.owner().hostName()),
        "Stop varve serve there, or evict that host from the shared file system. Then run again: "
            + force(row));
  }
}
