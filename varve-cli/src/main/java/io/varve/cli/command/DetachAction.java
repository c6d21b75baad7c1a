// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.export.DetachDisk;
import io.varve.api.export.DetachWord;
import io.varve.api.export.DetachedDisk;
import io.varve.api.export.ExportOperations;
import io.varve.image.words.ShellWord;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve detach`: the inverse of `varve attach`.
@Command(
    name = "detach",
    description = {
      "Removes an export from the running server.",
      "The disk is unchanged, and VMs can open its file again. The command fails if a",
      "client is connected, unless you pass --force.",
      "",
      "--force revokes the disk's attachment. It works from any host that shares the",
      "pool, and without a running server. A VM gets the disk back only after 'attach',",
      "and only if the disk is unchanged. After any change, including a snapshot, stop",
      "the VM and start it again.",
      "",
      "A disk stays exported while its pool or a matching pattern is served.",
      "",
      "With --vm, the VM's definition names the disk's file again, with the settings",
      "that it had before 'attach'. This also works if the disk is already detached or",
      "the server is stopped. With --vm and --live, the disk is instead unplugged from",
      "the VM and removed from its definition. Unmount it in the guest first.",
    },
    footerHeading = "%nExample:%n",
    footer = {"  varve detach shop"})
final class DetachAction extends Action {
  @Parameters(paramLabel = "DISK[@SNAPSHOT]|POOL|PATTERN")
  String disk = "";

  @Option(
      names = "--force",
      description = "disconnect clients; a VM waits until the disk is attached again")
  boolean force;

  @Option(names = "--vm", paramLabel = "VM", description = "let this VM open the disk's file again")
  @Nullable String vm;

  @Option(names = "--live", description = "with --vm: remove the disk from the VM, running or not")
  boolean live;

  @Override
  void run(Session session) {
    int slash = disk.indexOf('/');
    DetachedDisk result =
        slash < 0
            ? session.call(ExportOperations.DETACH_WORD, new DetachWord(disk, force, vm, live))
            : session.call(
                ExportOperations.DETACH,
                new DetachDisk(
                    disk.substring(0, slash), disk.substring(slash + 1), force, vm, live));
    if (live) {
      session.answer(result, unplugged(result), detached(result));
      return;
    }
    session.answer(
        result,
        vm == null ? List.of(detached(result)) : List.of(detached(result), restored(result)));
    if (!result.servedBy().isEmpty()) {
      session.note(stillServed(result.servedBy()));
    } else if (force && result.notExported() == null) {
      session.note("! if the disk changes or gets a snapshot, its VM must be restarted");
    }
  }

  private String detached(DetachedDisk result) {
    if (result.notExported() != null) {
      return result.notExported();
    }
    List<String> servedBy = result.servedBy();
    return "detached "
        + disk
        + (result.revokedOn() == null ? "" : " from host " + result.revokedOn())
        + (servedBy.isEmpty() ? "" : "; still served by: " + String.join(", ", servedBy));
  }

  private static String stillServed(List<String> servedBy) {
    return "! clients can still use the disk. To stop that: "
        + servedBy.stream()
            .map(word -> "varve detach " + ShellWord.of(word))
            .collect(Collectors.joining(", "));
  }

  private String restored(DetachedDisk result) {
    return result.device() == null
        ? "VM %s did not have it from the server and is unchanged".formatted(vm)
        : "VM %s opens its file as %s%s"
            .formatted(vm, result.device(), AttachText.when(result.restartNeeded()));
  }

  private String unplugged(DetachedDisk result) {
    return result.device() == null
        ? "VM %s did not have it and is unchanged".formatted(vm)
        : "removed from VM %s; it was %s%s"
            .formatted(vm, result.device(), result.live() ? " (unplugged)" : "");
  }
}
