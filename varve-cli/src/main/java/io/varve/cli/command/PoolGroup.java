// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.pool.CollectPool;
import io.varve.api.pool.Collected;
import io.varve.api.pool.CreatePool;
import io.varve.api.pool.CreatedPool;
import io.varve.api.pool.ForgetPool;
import io.varve.api.pool.ListPools;
import io.varve.api.pool.Pool;
import io.varve.api.pool.PoolDetails;
import io.varve.api.pool.PoolKind;
import io.varve.api.pool.PoolList;
import io.varve.api.pool.PoolOperations;
import io.varve.api.pool.PoolRequest;
import io.varve.api.pool.QuorumProfile;
import io.varve.api.pool.Rescan;
import io.varve.api.pool.RescanFinding;
import io.varve.api.pool.RescanFolder;
import io.varve.api.pool.RescanPool;
import io.varve.cli.UsageException;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.text.Count;
import io.varve.ops.Enums;
import io.varve.ops.Problems;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve pool`: the places where disks lie.
@Command(
    name = "pool",
    description = {
      "Manages pools, which hold disks. Virtual storage, the default, is a directory that",
      "Varve manages, with one file per snapshot (external snapshots, in libvirt's terms).",
      "External storage is an existing directory or block device, with one image per disk",
      "and compute snapshots (internal snapshots) inside it.",
    },
    subcommands = {
      PoolGroup.Create.class,
      PoolGroup.ListAll.class,
      PoolGroup.Show.class,
      PoolGroup.RescanFiles.class,
      PoolGroup.Collect.class,
      PoolCompaction.Compact.class,
      PoolGroup.Forget.class,
      PoolMembers.AddHost.class,
      PoolMembers.RemoveHost.class,
      PoolMembers.AddWitness.class,
      PoolMembers.RemoveWitness.class,
      PoolMembers.ChangeProfile.class,
      PoolSettings.class,
      PoolSharingCommands.Share.class,
      PoolSharingCommands.Unshare.class,
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve pool create main /srv/varve", "  varve pool list"})
final class PoolGroup {
  /// Makes a pool.
  @Command(
      name = "create",
      description = {
        "Creates a pool, which stores VM disks and their snapshots in DIR. Virtual storage",
        "supports storage snapshots (external snapshots, in libvirt's terms) and fast clones.",
        "External storage supports compute snapshots (internal snapshots).",
        "",
        "For virtual storage, Varve creates 'layers' and 'varve-pool.json' in DIR. External",
        "storage is not modified. With --server, DIR is a path on the server.",
        "",
        "With --shared, DIR must be on a file system that all hosts of the cluster mount, such",
        "as CephFS. Each host probes it with another one and adds the pool. Repeat the command",
        "on hosts that mount it at another path; on the others that does no harm.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve pool create main /srv/varve",
        "  varve pool create san /mnt/lun7 --kind external",
      })
  static final class Create extends Action {
    @Parameters(paramLabel = "NAME", description = "letters, digits, '.', '_' and '-'")
    String name = "";

    @Parameters(
        paramLabel = "DIR",
        description =
            "a directory, created if missing; with --kind external, an existing directory or block"
                + " device")
    Path folder = Path.of("");

    @Option(
        names = "--kind",
        paramLabel = "KIND",
        defaultValue = "virtual",
        description = "virtual or external (default: virtual)")
    PoolKind kind = PoolKind.VIRTUAL;

    @Option(
        names = "--profile",
        paramLabel = "PROFILE",
        defaultValue = "quorum",
        description =
            "members that count towards a majority: quorum (hosts and witnesses) or strict (hosts)")
    QuorumProfile profile = QuorumProfile.QUORUM;

    @Option(
        names = "--no-extended-l2",
        description = "create layers without subclusters, for QEMU older than 5.2")
    boolean plain;

    @Option(names = "--shared", description = "share the pool with the hosts of this cluster")
    boolean shared;

    @Option(names = "--trust-store", description = PoolSharingCommands.TRUST_STORE)
    boolean trustStore;

    @Override
    void run(Session session) {
      CreatedPool created =
          session.call(
              PoolOperations.CREATE,
              new CreatePool(
                  name, session.serverPath(folder), kind, profile, plain, shared, trustStore));
      Pool pool = created.pool();
      List<String> lines = new ArrayList<>();
      lines.add("pool %s: %s storage in %s".formatted(name, Enums.word(pool.kind()), pool.path()));
      lines.addAll(PoolSharingCommands.hosts(created.sharedBy()));
      lines.add("  next: " + next(created));
      if (created.existingImages()) {
        lines.add(
            "  existing images are not modified; to use one as a disk: varve disk adopt %s/NAME FILE"
                .formatted(name));
      }
      session.answer(created, lines);
    }

    private String next(CreatedPool created) {
      if (created.pool().kind() == PoolKind.VIRTUAL) {
        return "varve vm protect DOMAIN --keep 7d --pool " + name;
      }
      return !created.blockDevice()
          ? "varve disk create %s/NAME 10G, or varve disk import %s/NAME FILE".formatted(name, name)
          : ("varve disk create %s/NAME 10G --format-device; or, if the device contains a"
                  + " qcow2 image: varve disk register %s/NAME %s")
              .formatted(name, name, created.pool().path());
    }
  }

  /// Lists pools.
  @Command(
      name = "list",
      aliases = "ls",
      description = "Lists pools. 'varve pool show' also probes the capabilities of a pool.",
      footerHeading = "%nExamples:%n",
      footer = {"  varve pool list", "  varve pool list 'm*'"})
  static final class ListAll extends Action {
    @Parameters(
        arity = "0..1",
        paramLabel = "POOL",
        description = "list only these; * and ? are wildcards")
    @Nullable String pool;

    @Override
    void run(Session session) {
      PoolList list = session.call(PoolOperations.LIST, new ListPools(pool));
      Table table =
          new Table(
                  Column.left("NAME"),
                  Column.left("KIND"),
                  Column.right("DISKS"),
                  Column.right("SNAPSHOTS"),
                  Column.right("LAYERS"),
                  Column.right("ON HOST"),
                  Column.left("PATH"),
                  Column.left(""))
              .spare("LAYERS", "SNAPSHOTS");
      for (Pool view : list.pools()) {
        table.row(
            view.name(),
            Enums.word(view.kind()),
            view.disks(),
            view.snapshots(),
            view.layers(),
            session.size(view.allocatedBytes()),
            view.path(),
            view.problem() == null ? "" : "! " + view.problem());
      }
      session.answer(
          list,
          table,
          pool == null
              ? "no pools yet: varve pool create main DIR"
              : "nothing matches '" + pool + "'");
      list.lowSpace().forEach(low -> session.note(PoolText.lowSpace(session, low)));
    }
  }

  /// Shows one pool.
  @Command(
      name = "show",
      description = {
        "Shows a pool, its members and its capabilities. It probes the storage with a temporary",
        "file, and lists the supported operations, with the reason and the fix for each",
        "unsupported one.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve pool show main")
  static final class Show extends Action {
    @Parameters(paramLabel = "POOL")
    String name = "";

    @Override
    void run(Session session) {
      PoolDetails details = session.call(PoolOperations.SHOW, new PoolRequest(name));
      List<String> lines = new ArrayList<>(PoolText.lines(session, details));
      lines.addAll(PoolText.space(session, name, details.account()));
      session.answer(details, lines);
    }
  }

  /// Rebuilds the catalog from the files.
  @Command(
      name = "rescan",
      description = {
        "Rebuilds the metadata of a pool from its files. Disks, snapshots and their tree are",
        "recovered; nothing is deleted or copied. Give a pool name, or the directory of a",
        "virtual pool that is unknown or has moved, or the new name of a pool's block device.",
        "It asks for confirmation if the pool has disks.",
        "With --server, DIR is a path on the server.",
        "",
        "A disk whose files are of different ages, as after a file backup was restored over",
        "the pool, is refused. The rescan then fails and prints a command for each choice.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve pool rescan /mnt/moved/varve",
        "  varve pool rescan main",
      })
  static final class RescanFiles extends Action {
    @Parameters(paramLabel = "POOL|DIR")
    String what = "";

    @Option(
        names = "--set-aside",
        description = "move layers that do not fit their backing files to 'set-aside'")
    boolean setAside;

    @Option(
        names = "--accept",
        paramLabel = "LAYER-ID",
        description = "use this backing layer although it is of another age; repeatable")
    List<UUID> accept = new ArrayList<>();

    @Option(
        names = "--active",
        paramLabel = "LAYER-ID",
        description = "continue its disk on this layer, and keep others as snapshots; repeatable")
    List<UUID> active = new ArrayList<>();

    @Override
    void run(Session session) throws Exception {
      boolean folder = what.contains("/") || what.startsWith(".");
      if (folder && (setAside || !accept.isEmpty() || !active.isEmpty())) {
        throw new UsageException(
            "--set-aside, --accept and --active need the name of a pool",
            "Rescan the directory without them first, which adds the pool and lists the choices.");
      }
      if (!folder && session.asks() && !confirmed(session)) {
        return;
      }
      session.looking("reading the files of " + what);
      Rescan report =
          folder
              ? session.call(
                  PoolOperations.RESCAN_FOLDER, new RescanFolder(session.serverPath(Path.of(what))))
              : session.call(PoolOperations.RESCAN, new RescanPool(what, setAside, accept, active));
      session.answer(report, lines(report));
    }

    private boolean confirmed(Session session) throws IOException {
      int disks =
          session.call(PoolOperations.LIST, new ListPools(null)).pools().stream()
              .filter(pool -> pool.name().equals(what))
              .mapToInt(Pool::disks)
              .sum();
      return disks == 0
          || session.confirmed(
              "Replaces the metadata of pool %s (%s) with what its files record."
                  .formatted(what, Count.of(disks, "disk")));
    }

    private static List<String> lines(Rescan report) {
      List<String> lines = new ArrayList<>();
      lines.add(
          "pool %s: %s, %s, %s"
              .formatted(
                  report.pool(),
                  Count.of(report.disks(), "disk"),
                  Count.of(report.snapshots(), "snapshot"),
                  Count.of(report.layers(), "layer")));
      for (RescanFinding finding : report.findings()) {
        lines.add("  " + finding.file() + ": " + finding.problem());
        if (!finding.cure().isEmpty()) {
          lines.add("    " + Problems.cure(finding.cure()));
        }
      }
      return lines;
    }
  }

  /// Collects retired layers.
  @Command(
      name = "collect",
      description = {
        "Removes layers that are no longer needed. A retired layer is the file of a deleted",
        "snapshot or disk that other layers depended on. Those that nothing reads are",
        "deleted, and those that only one disk reads are merged into it. Each delete does this",
        "for its own disk. Recoverable snapshots are kept until their grace period ends,",
        "unless --now is given. Running VMs then release the deleted layers that they have",
        "open, which pauses a libvirt guest briefly.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve pool collect main --now")
  static final class Collect extends Action {
    @Parameters(paramLabel = "POOL")
    String name = "";

    @Option(names = "--now", description = "also remove what is kept to undo deletes and reverts")
    boolean now;

    @Override
    void run(Session session) {
      Collected done = session.call(PoolOperations.COLLECT, new CollectPool(name, now));
      List<String> lines = new ArrayList<>();
      lines.add(
          "pool %s: %s removed, %s, %s moved; %d kept"
              .formatted(
                  name,
                  Count.of(done.removed(), "retired layer"),
                  SpaceText.freed(session, done.freedBytes(), done.heldBytes()),
                  session.size(done.movedBytes()),
                  done.kept()));
      done.notes().forEach(note -> lines.add("  " + note));
      if (done.heldBytes() != null && done.heldBytes() > 0) {
        lines.add("  to see which processes hold it: varve pool show " + name);
      }
      session.answer(done, lines);
    }
  }

  /// Forgets a pool.
  @Command(
      name = "forget",
      description = {
        "Removes a pool from the catalog and keeps its files. 'varve pool rescan DIR' adds a",
        "virtual pool again.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve pool forget old --with-disks")
  static final class Forget extends Action {
    @Parameters(paramLabel = "POOL")
    String name = "";

    @Option(names = "--with-disks", description = "even if it has disks")
    boolean withDisks;

    @Override
    void run(Session session) throws Exception {
      if (session.confirmed(
          "Removes pool %s from the catalog. Its files are kept.".formatted(name))) {
        session.answer(
            session.call(PoolOperations.FORGET, new ForgetPool(name, withDisks)),
            "pool " + name + ": forgotten");
      }
    }
  }
}
