// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.DiskCopy;
import io.varve.api.vm.CloneVm;
import io.varve.api.vm.CloneVmBuilder;
import io.varve.api.vm.CloneVmGroup;
import io.varve.api.vm.ClonedVm;
import io.varve.api.vm.ClonedVms;
import io.varve.api.vm.DomainAdoption;
import io.varve.api.vm.VmGroupOperations;
import io.varve.api.vm.VmOperations;
import io.varve.cli.UsageException;
import io.varve.cli.text.Elapsed;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.text.Count;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm clone`.
@Command(
    name = "clone",
    description = {
      "Creates a VM from a snapshot of another VM.",
      "By default the clone stores only its own changes. Without @SNAP, Varve takes a"
          + " snapshot first; if the VM is running, the clone boots as after a power failure.",
    },
    footer = {
      "  varve vm clone shop@clean test",
      "  varve vm clone shop@clean desk --count 20     # desk-001 to desk-020",
      "  varve vm clone debian@v1 lab --sysprep --ssh-key id_ed25519.pub --start",
      "  varve vm clone debian@v1 ci --expires 2h --start --wait",
      "  varve vm clone db@warm test --resume --count 3 --wait",
      "  varve vm clone shop test --full --pool ssd",
      "  varve vm clone shop test --instant --start",
      "  varve vm clone shop@clean desk --count 5 --continue     # desk-021 to desk-025",
      "  varve vm clone app,db@release-7 test     # test-app and test-db",
      "  varve vm clone debian@v1 web --count 20 --cloud-init user-data.yaml --start",
    })
@OptionGroup(
    title = "Common options",
    options = {"--count", "--continue", "--start", "--adopt"})
@OptionGroup(
    title = "Throwaway clones and networks",
    options = {"--expires", "--wait", "--network"},
    text =
        "If Varve starts an unused exact copy while its original runs on the same network, its"
            + " links are down. 'varve vm reset' makes a fast clone clean again.")
@OptionGroup(
    title = "Give each guest its own identity",
    options = {"--ssh-key", "--cloud-init", "--network-config", "--first-address", "--sysprep"},
    text =
        "By default the guest is an exact copy, with the same host name, machine ID and"
            + " SSH host keys. With --cloud-init, --ssh-key or --network-config, each clone gets"
            + " a seed disk NEW-seed, from which cloud-init creates a new identity. --sysprep"
            + " does the same for a Linux guest without cloud-init. Use it for a template that"
            + " has booted: it unties the network from the old MAC address, and with"
            + " --cloud-init makes cloud-init read the new seed.")
@OptionGroup(
    title = "Clones that are already running",
    options = "--resume",
    text =
        "The snapshot needs --memory; without @SNAP, Varve takes one. A Linux guest gets its own"
            + " host name, machine ID, SSH host keys, random state and network cards through its"
            + " agent, and only then a connection. The secrets in its processes stay shared.")
@OptionGroup(
    title = "Independent clones",
    options = {"--full", "--instant", "--pool"},
    text =
        "If the original's disks are mirrored to a backup pool, a fast clone would run"
            + " from that drive too, and Varve warns; use --full --pool POOL.")
@OptionGroup(
    title = "The clone's definition",
    text =
        "A libvirt clone is defined in libvirt and added to Varve. It gets a copy of the"
            + " UEFI variables, and its own UUID, MAC addresses, VM generation ID, TPM, ports,"
            + " sockets and log files. Devices that cannot be shared, such as host devices and"
            + " writable disks outside pools, are dropped. The output lists these changes. For"
            + " plain QEMU, it lists the options to start the clone with.")
final class VmClone extends Action {

  @Parameters(index = "0", paramLabel = "VM[,VM...][@SNAP]")
  String source = "";

  @Parameters(
      index = "1",
      paramLabel = "NEW",
      description =
          "name of the clone and its disks; for a list of VMs, a list of names or one prefix")
  String name = "";

  @Option(names = "--full", description = "copy all data, for an independent clone")
  boolean full;

  @Option(
      names = "--instant",
      description = "a full clone that can start at once; a job copies the data")
  boolean instant;

  @Option(
      names = "--pool",
      paramLabel = "POOL",
      description = "the pool of the new disks; another pool needs --full")
  @Nullable String pool;

  @Option(
      names = {"-n", "--count"},
      paramLabel = "N",
      defaultValue = "1",
      description = "create N clones, NEW-001 to NEW-N")
  int count;

  @Option(names = "--continue", description = "number the clones after the highest existing NEW-N")
  boolean continueSeries;

  @Option(names = "--cloud-init", paramLabel = "FILE", description = "user data for cloud-init")
  @Nullable Path userData;

  @Option(
      names = "--ssh-key",
      paramLabel = "FILE",
      description = "public keys for the default user; with --sysprep alone, for root")
  List<Path> sshKeys = new ArrayList<>();

  @Option(
      names = "--network-config",
      paramLabel = "FILE",
      description =
          "cloud-init's network configuration; $${address} and $${name} in it are replaced for each"
              + " clone")
  @Nullable Path networkConfig;

  @Option(
      names = "--first-address",
      paramLabel = "CIDR",
      description = "the $${address} of the series' first clone, such as 192.0.2.10/24")
  @Nullable String firstAddress;

  @Option(names = "--sysprep", description = "reset the guest's identity with virt-sysprep")
  boolean sysprep;

  @Option(names = "--start", description = "start the clones")
  boolean startClones;

  @Option(names = "--resume", description = "start the clones from the snapshot's memory")
  boolean resume;

  @Option(
      names = "--wait",
      arity = "0..1",
      paramLabel = "TIME",
      fallbackValue = "5min",
      converter = SpanConverter.class,
      description =
          "with --start or --resume: wait for each guest's lease or agent, and print its address"
              + " (default: 5min)")
  @Nullable String waitFor;

  @Option(
      names = "--expires",
      paramLabel = "TIME",
      description = "let upkeep stop and delete the clones after this time: 2h, 7d, 2026-12-31")
  @Nullable String expires;

  @Option(
      names = "--network",
      paramLabel = "NAME",
      description = "connect the clones to this libvirt network, or to none")
  @Nullable String network;

  @Mixin AdoptOption adoption = new AdoptOption();

  private long start;

  @Override
  void run(Session session) throws IOException {
    VmSnapshots.Point point = source.contains("@") ? VmSnapshots.Point.of(source, null) : null;
    VmListArgument list = VmListArgument.of(session, point == null ? source : point.vm(), true);
    list.refuse(firstAddress != null, "--first-address");
    list.refuse(resume, "--resume");
    CloneVmBuilder request =
        CloneVm.of(list.single(), point == null ? null : point.snapshot(), name)
            .full(full)
            .instant(instant)
            .targetPool(pool)
            .count(count)
            .continueSeries(continueSeries)
            .userData(userData == null ? null : TextFile.read(userData))
            .sshKeys(keys())
            .networkConfig(networkConfig == null ? null : TextFile.read(networkConfig))
            .firstAddress(firstAddress)
            .sysprep(sysprep)
            .start(startClones)
            .resume(resume)
            .waitFor(waitFor)
            .expires(Times.future(session, expires))
            .network(network);
    if (list.isList()) {
      adoption
          .call(
              session,
              list.vms(),
              adopt ->
                  timed(() ->
                      session.call(
                          VmGroupOperations.CLONE,
                          forGroup(list.vms(), request.adopt(adopt).build()))))
          .ifPresent(made -> answer(session, made, list.vms(), made.vms()));
    } else {
      var operation = point == null ? VmOperations.CLONE : VmOperations.CLONE_SNAPSHOT;
      adoption
          .call(
              session,
              list.vms(),
              adopt -> timed(() -> session.call(operation, request.adopt(adopt).build())))
          .ifPresent(made -> answer(session, made, list.vms(), List.of(made)));
    }
  }

  /// The elapsed time must not include the wait for the user's answer.
  private <R> R timed(Supplier<R> request) {
    start = System.nanoTime();
    return request.get();
  }

  private static CloneVmGroup forGroup(List<String> vms, CloneVm each) {
    return CloneVmGroup.of(vms, each.snapshot(), List.of(each.name().split(",", -1)))
        .full(each.full())
        .instant(each.instant())
        .targetPool(each.targetPool())
        .count(each.count())
        .continueSeries(each.continueSeries())
        .userData(each.userData())
        .sshKeys(each.sshKeys())
        .networkConfig(each.networkConfig())
        .sysprep(each.sysprep())
        .start(each.start())
        .waitFor(each.waitFor())
        .expires(each.expires())
        .network(each.network())
        .adopt(each.adopt())
        .build();
  }

  /// @param made the clones of each of `vms`
  private void answer(Session session, Record result, List<String> vms, List<ClonedVms> made) {
    List<String> lines = new ArrayList<>();
    for (int i = 0; i < vms.size(); i++) {
      DomainAdoption adopted = made.get(i).adoption();
      lines.addAll(adoption.lines(session, adopted));
      lines.addAll(lines(session, adopted == null ? vms.get(i) : adopted.vm(), made.get(i)));
    }
    List<ClonedVm> clones = made.stream().flatMap(each -> each.clones().stream()).toList();
    lines.add(
        "%s in %s".formatted(Count.of(clones.size(), "VM"), Elapsed.human(Elapsed.since(start))));
    session.answer(result, lines);
  }

  private List<String> lines(Session session, String vm, ClonedVms made) {
    String origin = source.contains("@") ? vm + source.substring(source.indexOf('@')) : vm;
    List<String> lines = new ArrayList<>();
    made.clones().forEach(clone -> lines.addAll(lines(session, origin, clone)));
    if (!made.jobResults().isEmpty()) {
      lines.add("'varve job run' or upkeep copies the data:");
      lines.addAll(JobText.queued(session, made.jobResults()));
    }
    if (!made.shared().isEmpty()) {
      lines.add("shared with %s:".formatted(vm));
      lines.add("  " + String.join(", ", made.shared()));
      if (!sysprep && !resume) {
        lines.add(
            userData == null && sshKeys.isEmpty() && networkConfig == null
                ? "  for a new identity, clone with --cloud-init, --ssh-key or --sysprep"
                : "  and the whole identity if the guest does not run cloud-init, or has a seed in"
                    + " /var/lib/cloud/seed; then add --sysprep");
        lines.add(
            "  a guest whose settings name the old MAC address gets no network without --sysprep");
      }
    }
    return lines;
  }

  private @Nullable String keys() throws IOException {
    List<String> texts = new ArrayList<>();
    for (Path file : sshKeys) {
      texts.add(TextFile.read(file));
      // It must not even be sent to a server.
      if (texts.getLast().contains("PRIVATE KEY")) {
        throw new UsageException(
            file + " is a private key", "give its public key, usually " + file + ".pub");
      }
    }
    return texts.isEmpty() ? null : String.join("\n", texts);
  }

  private List<String> lines(Session session, String origin, ClonedVm clone) {
    List<String> lines = new ArrayList<>();
    lines.add(
        "vm %s: %s clone of %s, %s"
            .formatted(
                clone.name(),
                full || instant ? "full" : "fast",
                origin,
                Count.of(clone.disks().size(), "disk")));
    Table files = new Table(Column.left("DISK"), Column.left("FILE"));
    for (DiskCopy disk : clone.disks()) {
      files.row(disk.disk().address(), disk.disk().file());
    }
    clone.files().forEach(file -> files.row("UEFI variables", file));
    lines.addAll(session.table(files, "  "));
    if (clone.hostName() != null) {
      lines.add(
          "  host name "
              + clone.hostName()
              + (clone.ipAddress() == null ? "" : ", address " + clone.ipAddress()));
    }
    if (clone.served()) {
      lines.add("  its disks come from varve serve, like those of the original");
    }
    if (!clone.left().isEmpty()) {
      lines.add("  writable disks that were not cloned: " + String.join(", ", clone.left()));
    }
    List<String> listed = clone.left().stream().map(device -> "disk " + device).toList();
    lines.addAll(
        VmText.changes(
            clone.changes().stream().filter(each -> !listed.contains(each.item())).toList()));
    clone.warnings().forEach(warning -> lines.add("  ! " + warning));
    if (clone.started()) {
      lines.add(resume ? "  resumed" : "  started");
    } else if (!resume) {
      lines.addAll(start(clone));
    }
    List<String> addresses = clone.guestAddresses();
    if (addresses != null) {
      lines.add(
          addresses.isEmpty()
              ? "  answers, and has no address"
              : "  address " + String.join(", ", addresses));
    }
    if (clone.expires() != null) {
      lines.add("  expires " + session.time(clone.expires()));
    }
    return lines;
  }

  private static List<String> start(ClonedVm clone) {
    String address = clone.address();
    if (address != null) {
      return List.of("  start it: " + VmAddresses.virsh(address, "start"));
    }
    List<String> lines = new ArrayList<>();
    lines.add("  start it with the original's command line, but with its own MAC addresses,");
    lines.add("  ports, sockets and TPM state, and with");
    for (DiskCopy disk : clone.disks()) {
      lines.add(
          "    -drive file=$(varve disk path %s),format=qcow2".formatted(disk.disk().address()));
    }
    String expected = clone.monitorSocket();
    if (expected != null) {
      lines.add("    -qmp unix:%s,server=on,wait=off".formatted(expected));
    }
    lines.add(
        "  %s add it: varve vm add %s --qmp SOCKET"
            .formatted(expected == null ? "then" : "with another monitor,", clone.name()));
    return lines;
  }
}
