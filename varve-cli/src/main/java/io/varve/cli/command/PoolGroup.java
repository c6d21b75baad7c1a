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
      "Places for disks. Virtual storage is a folder that Varve manages, with a file per layer;",
      "external storage is a place that Varve is only given (a folder or a block device), with",
      "one image per disk.",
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
        "Makes a pool in FOLDER and tries out what its store can do. A virtual pool gets a",
        "folder 'layers' and a file 'varve-pool.json'; an external place is left as it is.",
        "The kind decides: virtual storage has storage snapshots and fast clones, external",
        "storage has compute snapshots, inside the one image.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve pool create main /srv/varve",
        "  varve pool create san /mnt/lun7 --kind external",
      })
  static final class Create extends Action {
    @Parameters(paramLabel = "NAME", description = "letters, digits, '.', '_' and '-'")
    String name = "";

    @Parameters(paramLabel = "FOLDER", description = "made where missing, for virtual storage")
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
            "which members count for a majority: quorum (hosts and witnesses) or strict (hosts)")
    QuorumProfile profile = QuorumProfile.QUORUM;

    @Option(
        names = "--no-extended-l2",
        description = "new layers get no subclusters: for QEMU older than 5.2")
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
            "  the images in it stay as they are; one becomes a disk by: varve disk adopt %s/NAME FILE"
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
          : "varve disk create %s/NAME 10G --format-device; or where the device holds a qcow2 image: varve disk register %s/NAME %s"
              .formatted(name, name, place);
    }
  }

  /// Lists pools.
  @Command(
      name = "list",
      aliases = "ls",
      description = "Lists the pools. Asks no store: see 'varve pool show' for what one can do.",
      footerHeading = "%nExamples:%n",
      footer = {"  varve pool list", "  varve pool list 'm*'"})
  static final class ListAll extends Action {
    @Parameters(
        arity = "0..1",
        paramLabel = "POOL",
        description = "only these; * and ? may stand in it")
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
          filter.nothing("no pools yet: varve pool create main FOLDER"));
      StoreWarning.beside(session, pools.stream().map(PoolView::path));
    }
  }

  /// Shows one pool.
  @Command(
      name = "show",
      description = {
        "Shows a pool, its members, and what its store can do. It tries with a scratch file (which"
            + " is",
        "gone afterwards), and tells which verbs the pool has, each refusal with reason and cure.",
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
        "Reads anew what a pool has, from its files alone. Disks, snapshots and" + " their",
        "tree come back; nothing is deleted or copied. Name a pool, or the folder of a virtual"
            + " pool",
        "that this catalog does not know, or knows under another path. It replaces what the"
            + " catalog",
        "said of the pool, and so asks first if the pool has disks.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve pool rescan /mnt/moved/varve",
        "  varve pool rescan main",
      })
  static final class Rescan extends Action {
    @Parameters(paramLabel = "POOL|FOLDER")
    String what = "";

    @Override
    void run(Session session) throws Exception {
      boolean folder = what.contains("/") || what.startsWith(".");
      if (!folder) {
        PoolView known = session.varve().pools().show(what);
        String question =
            "Replaces what the catalog knows of pool %s (%s) by what its files say."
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
          lines.add("    " + CureText.of(finding.cure()));
        }
      }
      return lines;
    }
  }

  /// Collects retired layers.
  @Command(
      name = "collect",
      description = {
        "Clears away layers that no longer need to be kept. Retired layers that nothing reads go;",
        "those that only one disk still reads are merged into it. Every delete does this for its",
        "own disk; this does it for a pool. Deleted snapshots that can come back wait until their",
        "time is over; with --now they go too.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve pool collect main --now")
  static final class Collect extends Action {
    @Parameters(paramLabel = "POOL")
    String name = "";

    @Option(names = "--now", description = "deleted snapshots that could still come back go too")
    boolean now;

    @Override
    void run(Session session) {
      CollectOutcome done = session.varve().pools().collect(name, now);
      List<String> lines = new ArrayList<>();
      lines.add(
          "pool %s: %s gone, %s, %s moved; %d kept"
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
        "Takes a pool out of the catalog. Every file stays: 'varve pool rescan FOLDER' brings",
        "a virtual pool back.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve pool forget old --with-disks")
  static final class Forget extends Action {
    @Parameters(paramLabel = "POOL")
    String name = "";

    @Option(names = "--with-disks", description = "also if it has disks")
    boolean withDisks;

    @Override
    void run(Session session) throws Exception {
      if (session.confirmed("Forgets pool %s. Its files stay.".formatted(name))) {
        session.varve().pools().forget(name, withDisks);
        session.answer(Shapes.shape().with("forgotten", name), "pool " + name + ": forgotten");
      }
    }
  }
}
