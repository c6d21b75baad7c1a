// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.notes;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.Ownership;
import io.varve.engine.internal.pool.PoolLocks;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.QuorumProfile;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.UUID;

/// The file of a pool's [Notes]: in the folder of a virtual pool, with which it moves; for external
/// storage in the home, as its books are.
///
/// A file of its own and no rows of the books: programs that do not know the notes read the pool as
/// before, and a rescan, which makes new books, leaves the notes alone.
///
/// **Threads.** Any, and any process: the file is replaced as a whole, under the lock of the books.
public final class NotesFile {
  public static final String NAME = "varve-upkeep";

  /// The kind of a note that a disk has a copy elsewhere.
  public static final String COPY = "copy";

  /// The kind of a note that a disk is a replica.
  public static final String REPLICA = "replica";

  /// The kind of a note that holds a schedule.
  public static final String SCHEDULE = "schedule";

  /// The folder beside it for copies that are on their way into the pool.
  public static final String RECEIVING = "receiving";

  private static final String FOLDER = "upkeep";
  private static final UUID HOME = new UUID(0, 0);

  private final Context context;
  private final PoolSite site;
  private final Path file;

  public NotesFile(Context context, PoolSite site) {
    this.context = context;
    this.site = site;
    this.file =
        site.virtual()
            ? site.root().resolve(NAME)
            : context.config().home().resolve(FOLDER).resolve(site.row().id().toString());
  }

  /// What is noted of the VMs of a home: how they are reached is known there alone.
  public static NotesFile ofHome(Context context) {
    String folder = context.config().home().toString();
    PoolRow home = new PoolRow(HOME, "home", folder, PoolKind.EXTERNAL, QuorumProfile.QUORUM, 0);
    return new NotesFile(context, new PoolSite(home));
  }

  /// Changes notes; runs once, alone.
  @FunctionalInterface
  public interface Change<T> {
    T run(Notes notes) throws IOException;
  }

  /// The notes as they are. None where there is no file.
  ///
  /// @throws DamagedException if the file is none
  public Notes read() throws IOException {
    try {
      return Notes.parse(Files.readString(file));
    } catch (NoSuchFileException _) {
      return new Notes();
    } catch (IllegalArgumentException | CharacterCodingException e) {
      throw new DamagedException(
          ProblemCode.FOREIGN_FILE,
          "%s is damaged or from a newer Varve: %s"
              .formatted(file, e instanceof IOException ? "it is not UTF-8" : e.getMessage()),
          "Restore it from a backup, or move it away and set the schedules and replicas again: mv %s %s"
              .formatted(
                  ShellWord.of(file),
                  ShellWord.of(
                      context.config().home().resolve("damaged-upkeep-" + site.row().id()))),
          e);
    }
  }

  /// Changes the notes durably. No other program does meanwhile.
  public <T> T change(Change<T> change) throws IOException {
    try (PoolLocks.Held _ = context.locks().books(site)) {
      Notes notes = read();
      String before = notes.text();
      T result = change.run(notes);
      if (!notes.text().equals(before)) {
        write(notes.text());
      }
      return result;
    }
  }

  private void write(String text) throws IOException {
    if (!site.virtual()) {
      AtomicFile.createFolder(context.config().home().resolve(FOLDER));
    }
    AtomicFile.singleWriter(file).preparedBy(made -> Ownership.inherit(file, made)).write(text);
  }
}
