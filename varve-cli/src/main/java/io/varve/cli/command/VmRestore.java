// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.pool.CreatePool;
import io.varve.api.pool.ListPools;
import io.varve.api.pool.PoolOperations;
import io.varve.api.recovery.AcceptRestore;
import io.varve.api.recovery.DrillHost;
import io.varve.api.recovery.ListRestores;
import io.varve.api.recovery.PendingRestore;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreRequest;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoredDisk;
import io.varve.api.recovery.RestoredVm;
import io.varve.cli.UsageException;
import io.varve.cli.text.Elapsed;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.text.Count;
import io.varve.image.words.ShellWord;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm restore`.
@Command(
    name = "restore",
    description = {
      "Restores a VM from its backup or its replica.",
      "It copies the disks, the UEFI variables and the TPM state, and defines the"
          + " libvirt domain.",
    },
    footer = {
      "  varve vm restore repo::usb/shop --pool main --pool-dir /srv/varve --as copy",
      "  varve vm restore repo::usb/shop --replace",
      "  varve vm restore repo::usb --all --pool main --to-original --start --take-over",
      "  varve vm restore repo::usb/shop@monday --replace --restart",
      "  varve vm restore varve@nas:vault/shop --pool main --pool-dir /srv/varve --live",
      "  varve vm restore repo::usb --all --pool main --before 3d --replace",
      "  varve vm restore repo::usb --all --drill --pool main",
      "  varve vm restore --resume shop",
    })
@OptionGroup(
    title = "Common options",
    options = {"--pool", "--as", "--replace", "--all", "--start", "--dry-run"})
@OptionGroup(
    title = "Sources",
    options = {"--as-of"},
    text =
        "A backup is repo::NAME/VM, and restores one snapshot. A replica is POOL/VM,"
            + " USER@HOST:POOL/VM or ssh://HOST:PORT/POOL/VM, and restores all of them. The ssh"
            + " key must be allowed to run 'varve copy serve'.")
@OptionGroup(
    title = "Restore over an existing VM",
    options = {"--restart", "--to-original"},
    text =
        "With --replace, the VM keeps its identity and its protection, and what is readable is"
            + " saved first. Disks that were left in place keep their paths, formats and owners,"
            + " and lost ones are created. A running VM needs --restart.")
@OptionGroup(
    title = "Restore a host, with --all",
    options = {"--take-over", "--before", "--except", "--from-host", "--attach", "--accept"},
    text =
        "SOURCE is a repository or a pool of replicas. The command compares each VM with"
            + " this host, shows one plan, and adds what is missing: disks, domains, networks"
            + " and protection. Intact disks keep their data, unless --before selects an earlier"
            + " state and --replace or --to-original allows overwriting them. It stops no VM,"
            + " and continues past one that fails. --start starts those that were running."
            + " Repeat it to do what is left.")
@OptionGroup(
    title = "Rehearse that, with --all --drill",
    options = {"--drill", "--memory", "--pattern", "--timeout"},
    text =
        "A drill restores temporary copies into --pool, boots them in batches, reports on"
            + " each, and deletes them. It only reads SOURCE. A guest has booted when its agent"
            + " starts, or its serial console prints --pattern or the pattern of its own boot"
            + " test.")
@OptionGroup(
    title = "Adapt the VM to this host",
    options = {"--network", "--trust-definition", "--disks-only", "--pool-dir", "--libvirt"},
    text =
        "Host paths, host devices, the emulator, QEMU arguments and security labels are"
            + " withheld from the definition, and shown. A terminal asks whether to keep them;"
            + " --yes does not. 'varve vm define' adds them later. A machine type, CPU model,"
            + " emulator or firmware that this host lacks is replaced by an equivalent, and"
            + " listed. A missing network is a warning, and is refused with --start and --live.")
@OptionGroup(
    title = "Start before the copy is complete",
    options = {"--live"},
    text =
        "The VM reads from SOURCE through this command, and then switches to the pool's"
            + " files. If the command is interrupted, the guest pauses and loses nothing; 'varve"
            + " serve' or --resume continues.")
@OptionGroup(title = "Return a VM to its former host", options = "--failback")
@OptionGroup(
    title = "Damage and interruptions",
    options = {"--exclude", "--allow-damage", "--list", "--resume", "--abort"})
final class VmRestore extends Action {
  @Parameters(
      arity = "0..1",
      paramLabel = "SOURCE[@SNAP]",
      description = "the backup or replica (default: its newest state)")
  @Nullable String source;

  @Option(
      names = "--pool",
      paramLabel = "POOL",
      description = "the pool to restore to; optional with --replace, --resume and --abort")
  @Nullable String pool;

  @Option(
      names = "--pool-dir",
      paramLabel = "DIR",
      description = "create the pool here if it does not exist")
  @Nullable Path directory;

  @Option(
      names = "--as",
      paramLabel = "NAME",
      description = "another name for the VM and its disks")
  @Nullable String name;

  @Option(names = "--live", description = "start the VM before its disks are copied")
  boolean live;

  @Option(names = "--start", description = "start the VM after its disks are copied")
  boolean start;

  @Option(names = "--disks-only", description = "do not define a domain")
  boolean disksOnly;

  @Option(
      names = "--failback",
      description =
          "update the disks that the VM had on this host, and keep their state as a snapshot")
  boolean failback;

  @Option(names = "--replace", description = "restore over the VM, wherever its disks are")
  boolean replace;

  @Option(names = "--restart", description = "power a running guest off, and start it afterwards")
  boolean restart;

  @Option(
      names = "--to-original",
      description =
          "like --replace; on a new host, disks that were left in place return to their paths")
  boolean toOriginal;

  @Option(
      names = "--trust-definition",
      description = "keep the whole definition; it can run programs on this host")
  boolean trust;

  @Option(
      names = "--exclude",
      paramLabel = "DEVICE",
      description = "restore the VM without this disk; repeatable")
  List<String> exclude = new ArrayList<>();

  @Option(
      names = "--allow-damage",
      description = "replace damaged blocks with zeros and lost UEFI or TPM state with defaults")
  boolean allowDamage;

  @Option(
      names = "--network",
      paramLabel = "OLD=NEW",
      description = "connect the VM to another libvirt network or bridge; repeatable")
  List<String> networks = new ArrayList<>();

  @Option(
      names = "--libvirt",
      paramLabel = "URI",
      description = "default: qemu:///system, or else that of virsh")
  @Nullable String libvirt;

  @Option(names = "--dry-run", description = "only show what would be restored")
  boolean dryRun;

  @Option(names = "--list", description = "list unfinished restores")
  boolean list;

  @Option(names = "--resume", paramLabel = "VM", description = "continue an unfinished restore")
  @Nullable String resume;

  @Option(names = "--abort", paramLabel = "VM", description = "discard an unfinished restore")
  @Nullable String abort;

  @Mixin AsOf asOf = new AsOf();

  @Mixin VmRestoreAll host = new VmRestoreAll();

  @Mixin VmRestoreDrill drill = new VmRestoreDrill();

  @Mixin VmRestoreAccept acceptance = new VmRestoreAccept();

  private boolean announced;

  @Override
  void run(Session session) throws IOException {
    if (acceptance.accept) {
      // The other options of the restore may remain in the command.
      if (!host.all || source == null || (drill.isWanted() && !drill.drill)) {
        throw new UsageException(
            "--accept needs a source and --all, and for a drill --drill",
            "write: varve vm restore repo::NAME --all --accept");
      }
      VmRestoreAccept.run(session, new AcceptRestore(source, dryRun, drill.drill));
      return;
    }
    if (host.all || host.hasOptions() || drill.isWanted()) {
      restoreAll(session);
      return;
    }
    if (Stream.of(source, resume, abort).filter(Objects::nonNull).count() + (list ? 1 : 0) != 1
        || (pool == null ? source != null && !replace && !toOriginal : list)
        || (source == null
            && (dryRun
                || replace
                || toOriginal
                || restart
                || allowDamage
                || asOf.text != null
                || !exclude.isEmpty()
                || !networks.isEmpty()))) {
      throw new UsageException(
          "vm restore needs a source and --pool or --replace, or only one of --list, --resume and"
              + " --abort",
          "write: varve vm restore USER@HOST:POOL/VM --pool POOL");
    }
    if (source != null && !dryRun) {
      askForTrust(session, source);
    }
    long began = System.nanoTime();
    session.onEvent(event -> announce(session, event, began));
    if (source != null && (replace || toOriginal)) {
      replace(session, source);
    } else if (source != null && pool != null) {
      createPool(session, pool);
      report(
          session,
          session.call(RestoreOperations.RESTORE, request(session, source, dryRun)),
          began);
    } else if (resume != null) {
      report(
          session, session.call(RestoreOperations.RESUME, new RestoreRequest(resume, pool)), began);
    } else if (abort == null) {
      list(session);
    } else if (session.call(RestoreOperations.LIST, new ListRestores()).stream()
        .anyMatch(each ->
            each.name().equals(abort)
                && (pool == null || each.pool().equals(pool))
                && each.historyOnly())) {
      session.answer(
          session.call(RestoreOperations.ABORT, new RestoreRequest(abort, pool)),
          "vm %s: kept, without the snapshots that were not copied yet".formatted(abort));
    } else if (session.confirmed(
        "Deletes the domain and the disks of the unfinished restore of %s, with everything its guest has written. After --replace, the VM and its disks stay."
            .formatted(abort))) {
      session.answer(
          session.call(RestoreOperations.ABORT, new RestoreRequest(abort, pool)),
          "vm %s: the restore was discarded".formatted(abort));
    }
  }

  private void askForTrust(Session session, String from) throws IOException {
    if (trust || disksOnly || !session.mayAsk()) {
      return;
    }
    if (pool != null && !replace) {
      createPool(session, pool);
    }
    // With a start, a missing protection would be refused before the question.
    RestoreVm preview = request(session, from, true).toBuilder().start(false).live(false).build();
    trust = WithheldText.trusts(session, session.call(RestoreOperations.RESTORE, preview));
  }

  private void replace(Session session, String from) throws IOException {
    if (directory != null && !toOriginal) {
      throw new UsageException(
          "--replace restores to where the VM has its disks", "omit --pool-dir");
    }
    if (pool != null) {
      createPool(session, pool);
    }
    if (!dryRun
        && session.asks()
        && !confirms(
            session, session.call(RestoreOperations.RESTORE, request(session, from, true)))) {
      return;
    }
    long began = System.nanoTime();
    session.onEvent(event -> announce(session, event, began));
    report(session, session.call(RestoreOperations.RESTORE, request(session, from, dryRun)), began);
  }

  private boolean confirms(Session session, RestoredVm plan) throws IOException {
    if (!plan.images().isEmpty()) {
      return RevertText.confirmImages(
          session, plan.name(), plan.snapshot(), plan.images(), plan.changes(), restart);
    }
    return session.confirmed(
        "%sReplaces VM %s with @%s of %s. What is readable now stays as a snapshot."
            .formatted(
                restart ? RevertText.RESTARTS : "",
                plan.name(),
                plan.snapshot(),
                Times.precise(session, plan.taken())));
  }

  private RestoreVm request(Session session, String from, boolean preview) {
    // An earlier @ belongs to the user's name.
    int at = from.indexOf('@', Math.max(from.lastIndexOf('/'), from.lastIndexOf(':')) + 1);
    return RestoreVm.of(at < 0 ? from : from.substring(0, at))
        .snapshot(at < 0 ? null : from.substring(at + 1))
        .pool(pool)
        .as(name)
        .libvirt(libvirt)
        .live(live)
        .start(start)
        .disksOnly(disksOnly)
        .trustDefinition(trust)
        .interactive(!session.isRemote() && session.terminal().tty().in())
        .dryRun(preview)
        .exclude(exclude)
        .allowDamage(allowDamage)
        .network(networks)
        .failback(failback)
        .asOf(asOf.time(session))
        .replace(replace)
        .toOriginal(toOriginal)
        .restart(restart)
        .build();
  }

  private void restoreAll(Session session) throws IOException {
    if (!host.all
        || source == null
        || pool == null
        || Stream.of(name, resume, abort).anyMatch(Objects::nonNull)
        || Stream.of(live, restart, disksOnly, failback, list, !exclude.isEmpty())
            .anyMatch(it -> it)) {
      throw new UsageException(
          "the restore of a host needs a source, --all and --pool, and no option for a single VM",
          "write: varve vm restore repo::NAME --all --pool POOL");
    }
    RestoreHost request =
        host.complete(
            session,
            RestoreHost.of(source, pool)
                .start(start)
                .replace(replace)
                .toOriginal(toOriginal)
                .network(networks)
                .libvirt(libvirt)
                .trustDefinition(trust)
                .allowDamage(allowDamage)
                .asOf(asOf.time(session))
                .interactive(!session.isRemote() && session.terminal().tty().in())
                .dryRun(dryRun));
    DrillHost rehearsal = drill.isWanted() ? drill.request(request) : null;
    createPool(session, pool);
    if (rehearsal == null) {
      VmRestoreAll.run(session, request);
    } else {
      VmRestoreDrill.run(session, rehearsal);
    }
  }

  private void createPool(Session session, String into) {
    if (directory == null
        || !session.call(PoolOperations.LIST, new ListPools(into)).pools().isEmpty()) {
      return;
    }
    if (dryRun) {
      throw new UsageException(
          "a dry run does not create pool '" + into + "'",
          "create it first: varve pool create %s %s".formatted(into, ShellWord.of(directory)));
    }
    session.call(
        PoolOperations.CREATE,
        new CreatePool(into, session.serverPath(directory), null, null, false, false, false));
  }

  private void announce(Session session, Record event, long began) {
    if (event instanceof RestoredVm vm) {
      announced = true;
      session.note(
          "vm %s: reading from its source after %s; copying its disks now"
              .formatted(vm.name(), Elapsed.human(Elapsed.since(began))));
      VmText.changes(vm.changes()).forEach(session::note);
    }
  }

  private void report(Session session, RestoredVm vm, long began) {
    List<String> lines = new ArrayList<>();
    lines.add(
        "vm %s: %s @%s of %s%s"
            .formatted(
                vm.name(),
                dryRun ? "would be restored to" : "restored to",
                vm.snapshot(),
                Times.precise(session, vm.taken()),
                dryRun ? "" : " in " + Elapsed.human(Elapsed.since(began))));
    Table table = new Table(Column.left("DEVICE"), Column.left("DISK"), Column.right("SIZE"));
    for (RestoredDisk disk : vm.disks()) {
      table.row(
          Objects.requireNonNullElse(disk.device(), "-"),
          disk.disk(),
          session.size(disk.sizeBytes()));
    }
    lines.addAll(vm.images().isEmpty() ? session.table(table, "  ") : List.of());
    lines.addAll(RevertText.images(vm.images(), !dryRun));
    List<String> extras = new ArrayList<>(List.of(Count.of(vm.snapshots().size(), "snapshot")));
    if (vm.files().stream().anyMatch(file -> file.startsWith("uefi"))) {
      extras.add("UEFI variables");
    }
    if (vm.files().stream().anyMatch(file -> file.startsWith("tpm"))) {
      extras.add("TPM state");
    }
    lines.add("  with " + String.join(", ", extras));
    if (vm.protection() != null) {
      lines.add("  protection: " + vm.protection());
    }
    lines.addAll(remarks(vm));
    if (!announced) {
      lines.addAll(dryRun ? VmText.plannedChanges(vm.changes()) : VmText.changes(vm.changes()));
    }
    lines.addAll(WithheldText.advice(vm.name(), vm.changes(), !dryRun));
    String address = WithheldText.lacksProtection(vm.changes()) ? null : vm.address();
    if (address != null && source != null && !dryRun && !live && !start && !restart) {
      lines.add("  start it: " + VmAddresses.virsh(address, "start"));
    }
    session.answer(vm, lines);
  }

  /// What a user must know about the restored disks.
  static List<String> remarks(RestoredVm vm) {
    List<String> lines = new ArrayList<>();
    for (RestoredDisk disk : vm.disks()) {
      disk.damaged()
          .forEach(range ->
              lines.add(
                  "! %s: %d damaged bytes at offset %d read as zeros"
                      .formatted(disk.disk(), range.length(), range.offset())));
    }
    return lines;
  }

  private static void list(Session session) {
    List<PendingRestore> all = session.call(RestoreOperations.LIST, new ListRestores());
    Table table =
        new Table(
            Column.left("VM"), Column.left("POOL"), Column.left("LIVE"), Column.left("STATE"));
    all.forEach(each ->
        table.row(
            each.name(),
            each.pool(),
            each.live() ? "yes" : "no",
            each.active() ? "running" : "interrupted"));
    session.answer(all, table, "no unfinished restores");
  }
}
