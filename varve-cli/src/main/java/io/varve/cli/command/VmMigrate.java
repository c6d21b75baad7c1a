// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.migration.AbortMigration;
import io.varve.api.migration.FinishMigration;
import io.varve.api.migration.ListMigrations;
import io.varve.api.migration.MigrateVm;
import io.varve.api.migration.MigratedVm;
import io.varve.api.migration.MigrationOperations;
import io.varve.api.migration.PreparedMigration;
import io.varve.api.migration.VmMigration;
import io.varve.cli.UsageException;
import io.varve.cli.text.Elapsed;
import io.varve.cli.text.Table;
import io.varve.ops.Enums;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm migrate`.
@Command(
    name = "migrate",
    description = {
      "Moves a VM to another host of the cluster.",
      "A libvirt VM needs only this command, on any host. Its memory travels over the cluster's TLS"
          + " connections, and its definition and registration move with it. All its writable disks"
          + " must be in shared pools. A VM that is off also moves while its host is down.",
      "",
      "For plain QEMU or a platform, run --prepare, start the target's QEMU with the"
          + " disks that it prints, migrate the guest, and run --finish. Files that QEMU opens"
          + " itself get no snapshots in between. Stop the target's QEMU before --abort.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve vm migrate web h2",
      "  varve vm migrate shop h2 --prepare",
      "  varve vm migrate shop --finish --qmp /run/shop.qmp",
      "  varve vm migrate --list",
    })
final class VmMigrate extends Action {
  @Parameters(index = "0", arity = "0..1", paramLabel = "VM", description = "the VM's name")
  @Nullable String vm;

  @Parameters(index = "1", arity = "0..1", paramLabel = "HOST", description = "the target host")
  @Nullable String host;

  @Option(names = "--prepare", description = "only prepare the disks; you migrate the guest")
  boolean prepare;

  @Option(names = "--finish", description = "hand the disks to the host that now runs the guest")
  boolean finish;

  @Option(names = "--abort", description = "end the migration, and leave the VM where it was")
  boolean abort;

  @Option(names = "--list", description = "list the migrations in progress")
  boolean list;

  @Option(
      names = "--qmp",
      paramLabel = "SOCKET",
      description = "with --finish: the monitor on the target (default: as before)")
  @Nullable String qmp;

  @Option(
      names = "--force",
      description = "with --abort: also if the guest has left; it loses its served disks")
  boolean force;

  @Override
  void run(Session session) throws IOException {
    requireConsistent();
    if (list) {
      list(session);
      return;
    }
    String name = required(vm, "VM");
    if (finish || abort) {
      requireTarget(session, name);
    }
    if (finish) {
      String address = qmp == null ? null : VmAddress.of(null, qmp, null, session::serverPath);
      MigratedVm done =
          session.callServer(MigrationOperations.FINISH, new FinishMigration(name, address));
      session.answer(done, describe(done));
    } else if (abort) {
      VmMigration ended =
          session.callServer(MigrationOperations.ABORT, new AbortMigration(name, force));
      session.answer(
          ended, "vm %s: migration aborted; it stays on %s".formatted(name, ended.source()));
    } else if (prepare) {
      PreparedMigration prepared =
          session.callServer(
              MigrationOperations.PREPARE, new MigrateVm(name, required(host, "HOST")));
      session.answer(prepared, lines(name, prepared));
    } else {
      MigratedVm done =
          session.callServer(
              MigrationOperations.MIGRATE, new MigrateVm(name, required(host, "HOST")));
      session.answer(done, describe(done));
    }
  }

  private void requireConsistent() {
    if (Stream.of(prepare, finish, abort, list).filter(given -> given).count() > 1) {
      throw new UsageException(
          "--prepare, --finish, --abort and --list exclude each other", "give one of them");
    }
    if (list && vm != null) {
      throw new UsageException("--list takes no VM", "write: varve vm migrate --list");
    }
    if (qmp != null && !finish) {
      throw new UsageException("--qmp needs --finish", "give it when the guest has arrived");
    }
    if (force && !abort) {
      throw new UsageException("--force needs --abort", "omit it");
    }
  }

  private static String required(@Nullable String value, String label) {
    if (value == null) {
      throw new UsageException(label + " is missing", "write: varve vm migrate VM HOST");
    }
    return value;
  }

  /// The host is optional here, but must not be another one than the target.
  private void requireTarget(Session session, String name) throws IOException {
    if (host == null) {
      return;
    }
    for (VmMigration each : session.callServer(MigrationOperations.LIST, new ListMigrations())) {
      if (name.equals(each.vm()) && !each.target().equals(host)) {
        throw new UsageException(
            "VM '%s' is migrating to '%s', not to '%s'".formatted(name, each.target(), host),
            "omit the host");
      }
    }
  }

  private static void list(Session session) throws IOException {
    List<VmMigration> all = session.callServer(MigrationOperations.LIST, new ListMigrations());
    Table table =
        new Table(
            Stream.of("VM", "FROM", "TO", "MODE", "GUEST", "DISKS")
                .map(title -> new Table.Column(title, false))
                .toArray(Table.Column[]::new));
    for (VmMigration each : all) {
      table.row(
          Objects.requireNonNullElse(each.vm(), "-"),
          each.source(),
          each.target(),
          Enums.word(each.mode()),
          each.arrived() ? "arrived" : "pending",
          String.join(",", each.disks()));
    }
    session.answer(all, table, "No migration is in progress.");
  }

  private static List<String> lines(String name, PreparedMigration prepared) {
    VmMigration migration = prepared.migration();
    List<String> lines = new ArrayList<>();
    lines.add(
        "vm %s: ready to migrate from %s to %s"
            .formatted(name, migration.source(), migration.target()));
    for (String disk : prepared.exports()) {
      String vhost = prepared.vhostSockets().get(disk);
      lines.add(
          vhost == null
              ? "  %s: NBD export at %s".formatted(disk, prepared.socket())
              : "  %s: vhost-user socket %s".formatted(disk, vhost));
    }
    prepared.files().forEach((disk, file) -> lines.add("  %s: %s".formatted(disk, file)));
    lines.add("  when the guest has arrived: varve vm migrate " + name + " --finish");
    return lines;
  }

  static String describe(MigratedVm done) {
    return "vm %s: moved from %s to %s in %s%s"
        .formatted(
            done.vm(),
            done.source(),
            done.target(),
            human(done.durationMicros()),
            done.pauseMicros() == 0 ? "" : "; disks handed over in " + human(done.pauseMicros()));
  }

  private static String human(long micros) {
    return Elapsed.human(Duration.ofNanos(micros * 1000));
  }
}
