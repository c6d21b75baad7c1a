// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.RefusedLayers;
import io.varve.engine.internal.store.pool.Rows;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.internal.store.pool.UnknownReaders;
import io.varve.engine.model.DoctorReport.Kind;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;

/// Compares a pool's metadata with its layer headers.
final class CatalogDoctor {
  private static final String RESCAN =
      "Restore the missing files, or rebuild the metadata from the remaining ones: varve pool"
          + " rescan ";

  private final Context context;
  private final PoolDirectory poolDir;
  private final Findings findings;
  private final List<Findings.Finding> differences = new ArrayList<>();

  CatalogDoctor(Context context, PoolDirectory poolDir, Findings findings) {
    this.context = context;
    this.poolDir = poolDir;
    this.findings = findings;
  }

  /// Returns the differences if a rescan can repair them all. If files are missing or damaged, a
  /// rescan would drop their rows, which the administrator must decide. The differences are then
  /// only reported.
  List<Findings.Finding> behind(LayerDoctor files) throws IOException {
    boolean missing = missing();
    if (hasMixedFiles(files)) {
      return List.of();
    }
    UnknownReaders unknown = UnknownReaders.of(context, poolDir).compared();
    context.write(tx -> compare(tx, files.found(), unknown));
    for (UUID layer : RefusedLayers.all(poolDir)) {
      FoundLayer file = files.found().get(layer);
      if (file != null) {
        differs(
            file.file(), "a rescan has refused or dropped it, and it has not been checked again");
      }
    }
    context
        .rows()
        .lostTransactions(poolDir)
        .ifPresent(evidence ->
            differs(
                poolDir.root().resolve(Rows.FILE_NAME),
                "it has lost transactions or was restored from a backup: " + evidence));
    if (differences.isEmpty()) {
      return List.of();
    }
    boolean needsDecision =
        missing
            || findings.all().stream()
                .anyMatch(a -> !a.mended() && a.repair() == null && isOfLayers(a.kind()));
    if (!needsDecision) {
      return List.copyOf(differences);
    }
    String cure = RESCAN + poolDir.row().name() + ".";
    differences.forEach(each -> findings.report(each.kind(), each.file(), each.problem(), cure));
    return List.of();
  }

  /// An interrupted operation leaves similar files, so it must be recovered first.
  private boolean hasMixedFiles(LayerDoctor files) throws IOException {
    if (!poolDir.virtual() || !context.read(tx -> tx.intents(poolDir.row().id())).isEmpty()) {
      return false;
    }
    VarveException refusal =
        MixedFiles.of(context, poolDir, files.found(), RescanSpec.REFUSE).refusal();
    if (refusal != null) {
      findings.report(Kind.MIXED_FILES, null, refusal.reason(), refusal.cure());
    }
    return refusal != null;
  }

  private static boolean isOfLayers(Kind kind) {
    return switch (kind) {
      case MISSING_LAYER, MISSING_BASE, WRONG_BASE, FOREIGN_LAYER, COPY, CYCLE, UNREADABLE -> true;
      default -> false;
    };
  }

  private boolean missing() {
    boolean missing = false;
    List<LayerRow> rows = context.read(tx -> tx.layersOfPool(poolDir.row().id()));
    for (LayerRow row : rows) {
      Path file = poolDir.file(row);
      if (!Files.exists(file)) {
        missing = true;
        findings.report(
            Kind.MISSING_LAYER,
            file,
            "the metadata lists it as " + describeRole(row.role()) + " layer, but it is missing",
            "Restore it from a backup or from "
                + SetAside.FOLDER
                + "; if it is lost: "
                + context.read(
                    tx -> new RecoveryHint(tx, poolDir).without(row.id(), row.disk()).command())
                + ".");
      }
    }
    return context.read(this::withoutActive) || missing;
  }

  /// Reports the disks for which a rescan found no active layer.
  private boolean withoutActive(CatalogTx tx) {
    if (!poolDir.virtual()) {
      return false;
    }
    boolean missing = false;
    for (DiskRow disk : tx.disksOfPool(poolDir.row().id())) {
      if (tx.layer(disk.activeLayer()).isPresent()
          || Files.exists(poolDir.file(PoolDirectory.fileName(disk.activeLayer())))) {
        continue;
      }
      String hint = new RecoveryHint(tx, poolDir).withoutActive(disk);
      if (hint != null) {
        missing = true;
        findings.report(
            Kind.MISSING_LAYER,
            null,
            "disk '" + disk.name() + "' has snapshots but no active layer",
            "Restore the file and rescan. If it is lost, revert to the newest snapshot: "
                + hint
                + ".");
      }
    }
    return missing;
  }

  private static String describeRole(NodeRole role) {
    return switch (role) {
      case ACTIVE -> "an active";
      case SNAPSHOT -> "a snapshot's";
      case RETIRED -> "a retired";
      case DELETED -> "a deleted snapshot's";
    };
  }

  private void compare(CatalogTx tx, Map<UUID, FoundLayer> found, UnknownReaders unknown) {
    Set<UUID> known = new HashSet<>();
    Set<UUID> read = new HashSet<>();
    for (LayerRow row : tx.layersOfPool(poolDir.row().id())) {
      known.add(row.id());
      UUID parent = row.parent();
      if (parent != null) {
        read.add(parent);
      }
      FoundLayer file = found.get(row.id());
      if (file != null) {
        compare(tx, row, file);
      }
    }
    for (FoundLayer file : found.values()) {
      if (!known.contains(file.id())) {
        differs(file.file(), "the metadata does not list it: " + describe(file));
      } else if (file.role().name().equals(NodeRole.RETIRED.name())
          && !read.contains(file.id())
          && !unknown.readByFile(file.id())) {
        findings.report(
            Kind.UNREAD,
            file.file(),
            "it is retired, and nothing reads it",
            "Remove it: varve pool collect " + poolDir.row().name() + ".");
      }
    }
    for (DiskRow disk : tx.disksOfPool(poolDir.row().id())) {
      FoundLayer file = found.get(disk.activeLayer());
      if (file != null && file.size() != disk.size()) {
        differences.add(
            new Findings.Finding(
                Kind.WRONG_SIZE,
                file.file(),
                "disk '%s' has %d bytes in the metadata and %d in its file"
                    .formatted(disk.name(), disk.size(), file.size())));
      }
    }
  }

  private static String describe(FoundLayer file) {
    String snapshot = file.identity().snapshotName();
    return "layer of disk '"
        + file.identity().diskName()
        + "'"
        + (snapshot == null ? "" : ", snapshot '" + snapshot + "'");
  }

  private void compare(CatalogTx tx, LayerRow row, FoundLayer file) {
    if (!row.role().name().equals(file.role().name())) {
      differs(file.file(), "it is " + file.role() + ", but the metadata lists it as " + row.role());
    } else if (!Objects.equals(row.parent(), file.parent())) {
      differs(
          file.file(),
          "it is backed by " + file.parent() + ", but the metadata lists " + row.parent());
    } else if (!row.disk().equals(file.disk())) {
      differs(file.file(), "it belongs to a different disk than the metadata lists");
    } else if (row.role() == NodeRole.SNAPSHOT) {
      SnapshotRow name = tx.snapshotOfLayer(row.id()).orElse(null);
      boolean same =
          name != null
              && name.kind() == SnapshotKind.STORAGE
              && name.name().equals(file.identity().snapshotName());
      if (!same) {
        differs(
            file.file(),
            "it is snapshot '%s', but the metadata lists it as '%s'"
                .formatted(file.identity().snapshotName(), name == null ? "none" : name.name()));
      } else if (name != null && file.identity().held() != tx.hold(name.id()).isPresent()) {
        differs(
            file.file(),
            (file.identity().held()
                    ? "snapshot '%s' is held, but the metadata lists no hold"
                    : "snapshot '%s' is not held, but the metadata lists a hold")
                .formatted(name.name()));
      }
    }
  }

  private void differs(Path file, String problem) {
    differences.add(new Findings.Finding(Kind.CATALOG_BEHIND, file, problem));
  }
}
