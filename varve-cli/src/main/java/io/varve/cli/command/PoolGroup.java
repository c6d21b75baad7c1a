// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.model.CollectOutcome;
import io.varve.engine.model.Count;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolSpace;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.QuorumProfile;
import io.varve.engine.model.RescanReport;
import io.varve.engine.model.StoreReserve;
import io.varve.ops.dispatch.Problems;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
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
      PoolGroup.Rescan.class,
      PoolGroup.Collect.class,
      PoolCompaction.Compact.class,
      PoolGroup.Forget.class,
      PoolMembers.AddHost.class,
      PoolMembers.RemoveHost.class,
      PoolMembers.AddWitness.class,
      PoolMembers.RemoveWitness.class,
      PoolMembers.SetProfile.class,
      PoolSettings.class,
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve pool create main /srv/varve", "  varve pool list"})
final class PoolGroup {
  /// Makes a pool.
  @Command(
      name = "create",
      description = {
        "Creates a pool in DIR and probes the capabilities of its storage. Virtual storage",
        "supports storage snapshots (external snapshots, in libvirt's terms) and fast clones.",
        "External storage supports compute snapshots (internal snapshots).",
        "",
        "For virtual storage, Varve creates 'layers' and 'varve-pool.json' in DIR. External",
        "storage is not modified.",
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

    @Override
    void run(Session session) {
      Path path = folder.toAbsolutePath().normalize();
      PoolSpec spec = new PoolSpec(name, path, kind, profile, !plain);
      PoolView pool = session.varve().pools().create(spec);
      List<String> lines = new ArrayList<>();
      lines.add("pool %s: %s storage in %s".formatted(name, Shapes.word(pool.kind()), pool.path()));
      lines.add("  next: " + next(pool.path()));
      if (kind == PoolKind.VIRTUAL && hasImages(pool.path())) {
        lines.add(
            ("  existing images are not modified; to use one as a disk: varve disk adopt"
                    + " %s/NAME FILE")
                .formatted(name));
      }
      session.answer(Shapes.pool(pool), lines);
    }

    private static boolean hasImages(Path folder) {
      try (DirectoryStream<Path> images = Files.newDirectoryStream(folder, "*.{qcow2,img}")) {
        return images.iterator().hasNext();
      } catch (IOException | DirectoryIteratorException _) {
        return false;
      }
    }

    private String next(Path place) {
      return Files.isDirectory(place)
          ? "varve disk create %s/NAME 10G, or varve disk import %s/NAME FILE".formatted(name, name)
          : ("varve disk create %s/NAME 10G --format-device; or, if the device contains a"
                  + " qcow2 image: varve disk register %s/NAME %s")
              .formatted(name, name, place);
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
      Filter filter = new Filter(pool);
      List<PoolView> pools =
          session.varve().pools().list().stream().filter(p -> filter.matches(p.name())).toList();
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
      for (PoolView view : pools) {
        table.row(
            view.name(),
            Shapes.word(view.kind()),
            view.disks(),
            view.snapshots(),
            view.layers(),
            session.size(view.allocatedBytes()),
            view.path(),
            view.problem() == null ? "" : "! " + view.problem());
      }
      session.answer(
          Shapes.list("pools", pools.stream().map(Shapes::pool).toList()),
          table,
          filter.nothing("no pools yet: varve pool create main DIR"));
      StoreWarning.beside(session, pools.stream().map(PoolView::path));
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
      PoolView pool = session.varve().pools().show(name);
      PoolSpace space = session.varve().space().disks(name);
      long states = session.varve().space().ofVmStates(name);
      StoreReserve reserve =
          pool.problem() == null ? session.varve().pools().reserve(name) : StoreReserve.USUAL;
      List<String> lines = new ArrayList<>(PoolText.lines(session, pool, reserve));
      lines.addAll(PoolText.space(session, space, states));
      long store = pool.store() == null ? 0 : pool.store().totalBytes();
      session.answer(
          Shapes.pool(pool)
              .with("reserveBytes", reserve.of(store))
              .with("account", Accounts.shape(space, states)),
          lines);
    }
  }

  /// Rebuilds the catalog from the files.
  @Command(
      name = "rescan",
      description = {
        "Rebuilds the metadata of a pool from its files. Disks, snapshots and their tree are",
        "recovered; nothing is deleted or copied. Give a pool name, or the directory of a",
        "virtual pool that is unknown or has moved. It asks for confirmation if the pool has",
        "disks.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve pool rescan /mnt/moved/varve",
        "  varve pool rescan main",
      })
  static final class Rescan extends Action {
    @Parameters(paramLabel = "POOL|DIR")
    String what = "";

    @Override
    void run(Session session) throws Exception {
      boolean folder = what.contains("/") || what.startsWith(".");
      if (!folder) {
        PoolView known = session.varve().pools().show(what);
        String question =
            "Replaces the metadata of pool %s (%s) with what its files record."
                .formatted(what, Count.of(known.disks(), "disk"));
        if (known.disks() > 0 && !session.confirmed(question)) {
          return;
        }
      }
      session.looking("reading the files of " + what);
      RescanReport report =
          folder
              ? session.varve().pools().rescan(Path.of(what).toAbsolutePath().normalize())
              : session.varve().pools().rescan(what);
      session.answer(Shapes.rescan(report), lines(report));
    }

    private static List<String> lines(RescanReport report) {
      List<String> lines = new ArrayList<>();
      lines.add(
          "pool %s: %s, %s, %s"
              .formatted(
                  report.pool(),
                  Count.of(report.disks(), "disk"),
                  Count.of(report.snapshots(), "snapshot"),
                  Count.of(report.layers(), "layer")));
      for (RescanReport.Finding finding : report.findings()) {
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
        "unless --now is given.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve pool collect main --now")
  static final class Collect extends Action {
    @Parameters(paramLabel = "POOL")
    String name = "";

    @Option(
        names = "--now",
        description = "also remove deleted snapshots that are still recoverable")
    boolean now;

    @Override
    void run(Session session) {
      CollectOutcome done = session.varve().pools().collect(name, now);
      List<String> lines = new ArrayList<>();
      lines.add(
          "pool %s: %s removed, %s, %s moved; %d kept"
              .formatted(
                  name,
                  Count.of(done.removed(), "retired layer"),
                  SpaceText.freed(session, done.freedBytes()),
                  session.size(done.movedBytes()),
                  done.kept()));
      done.notes().forEach(note -> lines.add("  " + note));
      session.answer(
          Shapes.shape()
              .with("pool", name)
              .with("removed", done.removed())
              .with("freedBytes", done.freedBytes())
              .with("movedBytes", done.movedBytes())
              .with("kept", done.kept())
              .with("notes", done.notes())
              .with("jobs", Shapes.ids(LeftJobs.of(session, name))),
          lines);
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
        session.varve().pools().forget(name, withDisks);
        session.answer(Shapes.shape().with("forgotten", name), "pool " + name + ": forgotten");
      }
    }
  }
}
