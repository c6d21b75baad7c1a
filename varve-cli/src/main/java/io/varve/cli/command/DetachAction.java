// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.NotFoundException;
import io.varve.engine.serve.DiskHost;
import io.varve.image.words.ShellWord;
import io.varve.server.client.RunningServer;
import java.util.ArrayList;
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
      "A disk stays exported while its pool or a matching pattern is served. Its",
      "clients then stay connected and --force fails; detach the pool or pattern first.",
      "",
      "After --force, a VM can reconnect only if the disk is unchanged. After any",
      "change, including a snapshot, stop the VM and start it again.",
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
    AttachAction.requireVm(live, vm);
    if (vm != null && live) {
      unplug(session, RunningServer.of(session.varve()), vm);
      return;
    }
    List<String> servedBy = List.of();
    NotFoundException notExported = null;
    try {
      servedBy = RunningServer.of(session.varve()).detach(disk, force);
    } catch (NotFoundException e) {
      // The definition may name an export that is gone, and the VM cannot start until that is
      // fixed.
      notExported = e;
    }
    RunningServer.Defined defined =
        vm == null ? null : RunningServer.restore(session.varve(), vm, disk);
    if (notExported != null && (defined == null || defined.device() == null)) {
      throw notExported;
    }
    Shapes.Shape shape = Shapes.shape().with("disk", disk).with("servedBy", servedBy);
    List<String> lines = new ArrayList<>();
    lines.add(notExported == null ? detached(servedBy) : notExported.reason());
    if (defined != null) {
      shape.with("vm", vm).with("device", defined.device());
      lines.add(line(defined));
    }
    session.answer(shape, lines);
    if (!servedBy.isEmpty()) {
      session.note(stillServed(servedBy));
    } else if (force && notExported == null) {
      session.note("! if the disk changes or gets a snapshot, its VM must be restarted");
    }
  }

  private String detached(List<String> servedBy) {
    return "detached "
        + disk
        + (servedBy.isEmpty() ? "" : "; still served by: " + String.join(", ", servedBy));
  }

  private static String stillServed(List<String> servedBy) {
    return "! clients can still use the disk. To stop that: "
        + servedBy.stream()
            .map(word -> "varve detach " + ShellWord.of(word))
            .collect(Collectors.joining(", "));
  }

  private String line(RunningServer.Defined defined) {
    return defined.device() == null
        ? "VM %s did not have it from the server and is unchanged".formatted(vm)
        : "VM %s opens its file as %s%s".formatted(vm, defined.device(), AttachText.when(defined));
  }

  private void unplug(Session session, RunningServer server, String from) {
    DiskHost.Taken taken = server.take(session.varve(), from, disk);
    String device = taken.device() == null ? taken.defined() : taken.device();
    Shapes.Shape shape = Shapes.shape().with("disk", disk);
    List<String> lines = new ArrayList<>();
    lines.add(
        device == null
            ? "VM %s did not have it and is unchanged".formatted(from)
            : "removed from VM %s; it was %s%s"
                .formatted(from, device, taken.device() == null ? "" : " (unplugged)"));
    List<String> servedBy = List.of();
    try {
      servedBy = server.detach(disk, force);
      lines.add(detached(servedBy));
    } catch (NotFoundException e) {
      // The VM no longer has the disk, which is all that was asked for.
      lines.add(e.reason());
    }
    session.answer(
        shape
            .with("servedBy", servedBy)
            .with("vm", from)
            .with("device", device)
            .with("live", taken.device() != null),
        lines);
  }
}
