// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import io.varve.api.protection.Domain;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.system.Protection;
import io.varve.api.system.SystemRequest;
import io.varve.api.vm.AddVm;
import io.varve.api.vm.ListVms;
import io.varve.api.vm.RemovedVm;
import io.varve.api.vm.RenameVm;
import io.varve.api.vm.ShowVmDefinition;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmDefinition;
import io.varve.api.vm.VmDetails;
import io.varve.api.vm.VmList;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmRequest;
import io.varve.api.vm.VmTimeline;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.ops.Enums;
import io.varve.ops.NameFilter;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm`: VMs that run while Varve works on their disks.
@Command(
    name = "vm",
    description = {
      "Manages VMs. A registered VM keeps running during snapshots. Varve records its address, and"
          + " queries its disks for each command.",
    },
    subcommands = {
      VmProtect.class,
      VmAdopt.class,
      VmRelease.class,
      MoveActions.OfVm.class,
      VmGroup.Add.class,
      VmGroup.Remove.class,
      VmGroup.Rename.class,
      VmGroup.ListAll.class,
      VmGroup.Show.class,
      VmSnapshots.Take.class,
      VmSnapshots.Revert.class,
      VmPower.Start.class,
      VmPower.Stop.class,
      VmSet.class,
      VmResume.class,
      VmDefine.class,
      VmTakeIn.class,
      VmClone.class,
      VmResetAction.class,
      VmFlatten.class,
      VmServe.class,
      VmMigrate.class,
      ReplicaGroup.ReplicateVm.class,
      VmVerify.class,
      VmRestore.class,
      VmDelete.class,
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve vm protect shop --keep 7d", "  varve vm snapshot shop@before"})
final class VmGroup {
  /// Makes a VM known.
  @Command(
      name = "add",
      description = {
        "Registers a VM, so that its disks can be snapshotted while it runs.",
        "Plain QEMU needs a monitor that only Varve uses: add -qmp unix:SOCKET,server=on,wait=off"
            + " to its command line. A libvirt domain needs only its name; Varve records its UUID"
            + " and follows renames. Run Varve as a user who may open the socket or connect to"
            + " libvirt. With --server, sockets and domains are those of the server.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve vm add shop --qmp /run/shop.qmp",
        "  varve vm add web --libvirt web",
        "  varve vm add shop qmp:/run/shop.qmp      # the address as Varve prints it",
      })
  static final class Add extends Action {
    @Parameters(index = "0", paramLabel = "NAME", description = "the VM's name in Varve")
    String name = "";

    @Parameters(
        index = "1",
        arity = "0..1",
        paramLabel = "ADDRESS",
        description =
            "instead of an option: qmp:SOCKET or libvirt:DOMAIN; or serve:API-SOCKET#POOL/DISK,..."
                + " for disks of varve serve, without a monitor")
    @Nullable String address;

    @Option(
        names = "--qmp",
        paramLabel = "SOCKET",
        description = "socket of a QMP monitor that no other program uses")
    @Nullable String qmp;

    @Option(
        names = "--libvirt",
        paramLabel = "DOMAIN",
        description = "name of the VM in libvirt, or URI#NAME")
    @Nullable String libvirt;

    @Override
    void run(Session session) {
      String given = VmAddress.of(address, qmp, libvirt, session::serverPath);
      Vm vm = session.call(VmOperations.ADD, new AddVm(name, given));
      session.answer(vm, VmText.added(vm));
    }
  }

  /// Forgets a VM.
  @Command(
      name = "remove",
      aliases = {"rm", "forget"},
      description = {
        "Unregisters a VM. The VM and its disks are not changed.",
        "Its schedule, replication and boot tests are suspended until 'varve vm add' registers it"
            + " again. 'varve vm protect VM --off' ends them, also after the removal.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve vm remove shop")
  static final class Remove extends Action {
    @Parameters(paramLabel = "VM")
    String name = "";

    @Override
    void run(Session session) {
      RemovedVm removed = session.call(VmOperations.REMOVE, new VmRequest(name));
      List<String> lines = new ArrayList<>();
      lines.add("vm %s: unregistered; the VM and its disks are unchanged".formatted(name));
      if (!removed.suspended().isEmpty()) {
        lines.add("  suspended: " + String.join(", ", removed.suspended()));
        lines.add(
            "  to resume them: varve vm add %s --libvirt DOMAIN, or --qmp SOCKET".formatted(name));
        lines.add("  to end them: varve vm protect %s --off".formatted(name));
      }
      session.answer(removed, lines);
    }
  }

  /// Changes a VM's name.
  @Command(
      name = "rename",
      description = {
        "Renames a VM. It keeps its id, snapshots, schedule, replication, boot tests and hooks.",
        "Its libvirt domain, which must be off, and the disks that are named after it get the new"
            + " name too. Varve also follows 'virsh domrename' by itself."
      },
      footerHeading = "%nExample:%n",
      footer = "  varve vm rename shop store")
  static final class Rename extends Action {
    @Parameters(index = "0", paramLabel = "VM")
    String name = "";

    @Parameters(index = "1", paramLabel = "NEW-NAME", description = "its new name")
    String newName = "";

    @Override
    void run(Session session) {
      session.answer(
          session.call(VmOperations.RENAME, new RenameVm(name, newName)),
          "vm %s: renamed from %s".formatted(newName, name));
    }
  }

  /// Lists VMs.
  @Command(
      name = "list",
      aliases = "ls",
      description = {
        "Lists the VMs with their status and protection.",
        "PROTECTION has the retention and the destinations; 'varve status' checks that it works.",
        "SNAPSHOTS counts the snapshots that 'varve vm show' lists. The status 'saved' means that"
            + " the next start restores a libvirt managed save. ORIGIN has the version of each"
            + " clone, which is outdated if you have taken a later snapshot of its template.",
        "",
        "The libvirt domains that are not registered follow the table, except with -H and --json.",
      },
      footerHeading = "%nExamples:%n",
      footer = {"  varve vm list", "  varve vm list 'web*'"})
  static final class ListAll extends Action {
    @Parameters(
        arity = "0..1",
        paramLabel = "VM",
        description = "only matching VMs; * and ? are wildcards")
    @Nullable String name;

    @Override
    void run(Session session) {
      VmList list = session.call(VmOperations.LIST, new ListVms(name, null, null, null));
      Table table =
          new Table(
                  Column.left("VM"),
                  Column.left("STATUS"),
                  Column.left("ADDRESS"),
                  Column.right("DISKS"),
                  Column.right("SNAPSHOTS"),
                  Column.left("PROGRAM"))
              .spare("PROGRAM", "SNAPSHOTS");
      for (Vm vm : list.vms()) {
        table.row(
            vm.name(),
            Enums.word(vm.status()),
            vm.address().isEmpty() && vm.host() != null ? "-" : vm.address(),
            vm.disks().size(),
            vm.snapshots().size(),
            program(vm));
      }
      if (!session.script()) {
        table =
            table
                .withColumn("PROTECTION", list.vms().stream().map(ListAll::protection).toList())
                .withColumn("ORIGIN", CloneText.origins(list.vms()))
                .withColumn("EXPIRES", CloneText.expiries(session, list.vms()));
      }
      List<String> domains = session.script() || session.json() ? List.of() : domains(session);
      String none =
          name == null
              ? "no VMs yet: varve vm snapshot DOMAIN, or for plain QEMU: varve vm add NAME --qmp"
                  + " SOCKET"
              : "nothing matches '" + name + "'";
      session.answer(
          list,
          table.withColumn("HOST", list.vms().stream().map(Vm::host).toList()),
          domains.isEmpty()
              ? none
              : name == null ? "no VM is registered yet" : "no registered VM matches");
      if (!domains.isEmpty()) {
        session.also(List.of("", "libvirt domains that are not registered:"));
        session.also(domains.stream().map(domain -> "  " + domain).toList());
        session.also(List.of("to adopt one and take its first snapshot: varve vm snapshot DOMAIN"));
      }
    }

    private List<String> domains(Session session) {
      try {
        NameFilter filter = new NameFilter(name);
        return session.call(ProtectionOperations.LIST_DOMAINS, new SystemRequest()).stream()
            .map(Domain::name)
            .filter(domain -> filter.matches(domain.replaceFirst("^[^#]*://[^#]*#", "")))
            .toList();
      } catch (ApiException e) {
        // Only an administrator may see them.
        if (!e.is("forbidden")) {
          session.note("varve: libvirt's other domains are not listed: " + e.getMessage());
        }
        return List.of();
      }
    }

    private static String protection(Vm vm) {
      Protection protection = vm.protection();
      if (protection == null) {
        return "unknown";
      }
      if (protection.stopped()) {
        return "! not resumed since its restore";
      }
      String to = protection.to().isEmpty() ? "" : " to " + String.join(", ", protection.to());
      if (protection.keep() == null) {
        return to.isEmpty() ? "none" : "only copies" + to;
      }
      return protection.keep() + (to.isEmpty() ? ", snapshots only" : to);
    }

    /// What is wrong comes first. Nothing tells what runs a VM of plain QEMU that is off.
    private static String program(Vm vm) {
      String program = vm.program();
      String problem = vm.problem();
      return problem != null ? "! " + problem : program == null ? "-" : program;
    }
  }

  /// Shows one VM.
  @Command(
      name = "show",
      description = {
        "Shows the status, disks and snapshots of a VM.",
        "FILE is what the VM has open, and DISK is its disk in a pool, or '-'. Snapshots form a"
            + " tree that ends in \"you are here\"; STATE is their consistency. With -H, prints one"
            + " line per disk: device, disk, file.",
        "",
        "ON HOST is the space that a snapshot's files use, on all disks and with its memory. IF"
            + " DELETED is the space freed by deleting only that snapshot; data that later ones"
            + " still read stays.",
        "",
        "For a VM with replicas or backups, STORED IN shows where each snapshot is. Those that only"
            + " a destination has are listed above the tree.",
      },
      footerHeading = "%nExamples:%n",
      footer = {"  varve vm show shop", "  varve vm show shop --definition before-upgrade"})
  static final class Show extends Action {
    @Parameters(paramLabel = "VM")
    String name = "";

    @Option(
        names = "--definition",
        paramLabel = "SNAPSHOT",
        description = "print the definition that was stored with this snapshot")
    @Nullable String snapshot;

    @Option(
        names = "--timeline",
        negatable = true,
        description =
            "print only the timeline, also with --json and -H; --no-timeline contacts no"
                + " destination")
    @Nullable Boolean timeline;

    @Override
    void run(Session session) {
      if (snapshot != null) {
        ShowVmDefinition request = new ShowVmDefinition(name, snapshot.replaceFirst("^@", ""));
        VmDefinition stored = session.call(VmOperations.SHOW_DEFINITION, request);
        session.answer(stored, stored.definition().lines().toList());
        return;
      }
      if (Boolean.TRUE.equals(timeline)) {
        TimelineText.answer(session, name);
        return;
      }
      VmDetails details = session.call(VmOperations.SHOW, new VmRequest(name));
      if (session.script()) {
        session.answer(details, VmText.disks(details.vm()).forScripts());
        return;
      }
      session.answer(details, VmText.lines(details.vm()));
      VmTimeline states =
          timeline == null && !session.json()
              ? TimelineText.read(session, name)
              : TimelineText.NONE;
      session.also(CloneText.facts(session, details.vm()));
      session.also(VmText.snapshots(session, details, states.states()));
      session.also(CloneText.notes(details.snapshotNotes()));
      session.also(TimelineText.problems(states).stream().map(line -> "  " + line).toList());
      session.also(VmVerify.lines(session, details.verifications()));
      session.also(VmText.oldPaths(details.vm(), details.outdatedDevices()));
    }
  }
}
