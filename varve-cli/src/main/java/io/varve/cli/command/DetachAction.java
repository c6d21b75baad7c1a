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
      "Takes a disk from the running server. The disk stays as it is, and VMs can open its file",
      "again. It is refused while a client would lose the disk.",
      "",
      "A disk stays served if its pool or a pattern is served too. A client keeps such a disk, and",
      "--force is refused then: detach the pool or the pattern first.",
      "",
      "After --force a guest gets the disk again only if it is unchanged. After any change, a",
      "snapshot too, the server refuses that VM: end it and start it again.",
      "",
      "With --vm and --live the VM loses the disk: a guest that runs lets go of it, and the",
      "definition, if there is one, has it no more. Unmount it in the guest first.",
    },
    footerHeading = "%nExample:%n",
    footer = {"  varve detach shop"})
final class DetachAction extends Action {
  @Parameters(paramLabel = "DISK[@SNAPSHOT]|POOL|PATTERN")
  String disk = "";

  @Option(
      names = "--force",
      description = "takes it from a VM that has it open: the VM waits until it is attached again")
  boolean force;

  @Option(
      names = "--vm",
      paramLabel = "VM",
      description =
          "has this VM open the file itself again: the inverse of 'varve attach DISK --vm VM'")
  @Nullable String vm;

  @Option(names = "--live", description = "with --vm: takes it out of the VM, also while it runs")
  boolean live;

  @Override
  void run(Session session) {
    AttachAction.requireVm(live, vm);
    RunningServer server = RunningServer.of(session.varve());
    if (vm != null && live) {
      takeOut(session, server, vm);
      return;
    }
    List<String> servedBy = server.detach(disk, force);
    RunningServer.Defined defined =
        vm == null ? null : server.define(session.varve(), vm, disk, false);
    Shapes.Shape shape = Shapes.shape().with("disk", disk).with("servedBy", servedBy);
    List<String> lines = new ArrayList<>();
    lines.add(detached(servedBy));
    if (defined != null) {
      shape.with("vm", vm).with("device", defined.device());
      lines.add(line(defined));
    }
    session.answer(shape, lines);
    if (!servedBy.isEmpty()) {
      session.note(stillServed(servedBy));
    } else if (force) {
      session.note("! after a change or a snapshot of the disk, its VM has to be started anew");
    }
  }

  private String detached(List<String> servedBy) {
    return "detached "
        + disk
        + (servedBy.isEmpty() ? "" : "; still served by: " + String.join(", ", servedBy));
  }

  private static String stillServed(List<String> servedBy) {
    return "! clients keep the disk, and new ones get it. To end that: "
        + servedBy.stream()
            .map(word -> "varve detach " + ShellWord.of(word))
            .collect(Collectors.joining(", "));
  }

  private String line(RunningServer.Defined defined) {
    return defined.device() == null
        ? "VM %s did not have it from the server, and stays as it is".formatted(vm)
        : "VM %s opens its file as %s%s".formatted(vm, defined.device(), AttachText.when(defined));
  }

  private void takeOut(Session session, RunningServer server, String from) {
    DiskHost.Taken taken = server.take(session.varve(), from, disk);
    String device = taken.device() == null ? taken.defined() : taken.device();
    Shapes.Shape shape = Shapes.shape().with("disk", disk);
    List<String> lines = new ArrayList<>();
    lines.add(
        device == null
            ? "VM %s did not have it, and stays as it is".formatted(from)
            : "VM %s does not have it any more; it was %s%s"
                .formatted(from, device, taken.device() == null ? "" : ", and its guest let go"));
    List<String> servedBy = List.of();
    try {
      servedBy = server.detach(disk, force);
      lines.add(detached(servedBy));
    } catch (NotFoundException _) {
      // Its pool is served, and so is every disk there.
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
