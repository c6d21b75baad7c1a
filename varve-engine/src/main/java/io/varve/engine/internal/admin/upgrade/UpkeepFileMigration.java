// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.upgrade;

import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.protection.replication.source.FollowFiles;
import io.varve.engine.internal.store.metadata.MigrationStep;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.text.Count;
import io.varve.engine.text.Names;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Moves schedules, remarks, replication state and VMs from the files of earlier releases into
/// rows. Each file is deleted after its content is durable elsewhere.
///
/// A file that is damaged, or has lines that this version does not understand, must not keep the
/// pool's disks from being used. It is set aside and reported.
public final class UpkeepFileMigration implements MigrationStep {
  private static final String POOL_FILE = "varve-upkeep";
  private static final String HOME_FOLDER = "upkeep";
  private static final UUID HOME_FILE = new UUID(0, 0);

  @Override
  public String name() {
    return "schedules";
  }

  @Override
  public void migratePool(Context context, PoolDirectory poolDir) throws IOException {
    Path file = poolDir.root().resolve(POOL_FILE);
    if (!poolDir.virtual() || Files.notExists(file)) {
      return;
    }

    String problem = convert(context, file, lines -> toRows(context, poolDir, lines));
    context
        .locks()
        .withAnyFence(
            poolDir,
            fence -> {
              if (problem != null) {
                new SetAside(poolDir).take(file);
                report(context, file, problem, poolDir.root().resolve(SetAside.FOLDER));
              }
              fence.delete(file);
              fence.delete(poolDir.root().resolve(POOL_FILE + PoolDirectory.UNFINISHED));
            });
    // If the file came back after a power failure, it would be converted over newer rows.
    Directories.flush(poolDir.root());
  }

  @Override
  public void migrateHome(Context context, PoolDirectory poolDir) throws IOException {
    Path folder = context.config().home().resolve(HOME_FOLDER);
    if (!poolDir.virtual()) {
      migrateHomeFile(
          context,
          folder.resolve(poolDir.row().id().toString()),
          lines -> toRows(context, poolDir, lines));
    }
    migrateHomeFile(context, folder.resolve(HOME_FILE.toString()), lines -> toHome(context, lines));
    new VmCatalog(context).publisher().converge(poolDir.row().name());
  }

  /// Stores the lines, and returns those that it does not understand.
  private interface Conversion {
    List<UpkeepFile.Line> store(List<UpkeepFile.Line> lines) throws IOException;
  }

  private static void migrateHomeFile(Context context, Path file, Conversion conversion)
      throws IOException {
    String problem;
    try {
      problem = convert(context, file, conversion);
    } catch (NoSuchFileException e) {
      if (Files.exists(file)) {
        throw e;
      }
      // There was none, or the migration of another pool has converted it.
      return;
    }

    if (problem != null) {
      Path kept = file.resolveSibling(file.getFileName() + ".unconverted");
      AtomicFile.of(kept).write(Files.readAllBytes(file));
      report(context, file, problem, kept);
    }
    AtomicFile.of(file).delete();
  }

  /// Returns what was left out; null if nothing was.
  private static @Nullable String convert(Context context, Path file, Conversion conversion)
      throws IOException {
    List<UpkeepFile.Line> lines;
    try {
      lines = UpkeepFile.read(file);
    } catch (IllegalArgumentException e) {
      return "it is damaged (" + e.getMessage() + ")";
    }

    List<UpkeepFile.Line> unknown = conversion.store(lines);
    context.step("migrate", "delete-schedule-file");
    return unknown.isEmpty() ? null : "it has " + Count.of(unknown.size(), "invalid line");
  }

  private static void report(Context context, Path file, String problem, Path kept) {
    context
        .config()
        .progress()
        .warning(
            "%s was not fully converted, because %s; it is kept in %s. Check 'varve schedule list' and 'varve replica list'"
                .formatted(file, problem, kept));
  }

  private static List<UpkeepFile.Line> toRows(
      Context context, PoolDirectory poolDir, List<UpkeepFile.Line> lines) {
    return context.rows().change(tx -> UpkeepRows.convert(tx, poolDir.row().id(), lines));
  }

  private static List<UpkeepFile.Line> toHome(Context context, List<UpkeepFile.Line> lines)
      throws IOException {
    List<UpkeepFile.Line> unknown = new ArrayList<>();
    for (UpkeepFile.Line line : lines) {
      int space = line.id().indexOf(' ');
      if (line.kind().equals("schedule") && Names.isValid(line.id())) {
        new VmCatalog(context).importSchedule(line.id(), UpkeepRows.rule(line));
      } else if (line.kind().equals("follow") && space > 0) {
        new FollowFiles(context.config().home())
            .put(
                new FollowFiles.Follow(
                    line.id().substring(0, space),
                    line.id().substring(space + 1),
                    line.uuid("disk")));
      } else {
        unknown.add(line);
      }
    }
    return unknown;
  }
}
