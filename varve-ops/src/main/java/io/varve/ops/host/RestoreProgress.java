// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.file.RecordFolder;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;

/// What host restores have done to a VM, as far as that cannot be observed.
final class RestoreProgress {
  /// @param autostart the restore defines its domain, and has not set the flag yet
  /// @param start the restore has changed it, and has not started it yet
  /// @param reached null unless an earlier state was asked for
  record Note(boolean autostart, boolean start, @Nullable Reached reached) {
    static final Note NONE = new Note(false, false, null);
  }

  /// An earlier state that a VM was in when a restore ended.
  ///
  /// @param snapshot the id at the source of the first disk's snapshot
  /// @param layer see [LocalVms#activeLayer]
  /// @param overwriting the request was allowed to overwrite disks
  record Reached(UUID snapshot, UUID layer, boolean overwriting) {}

  private final RecordFolder folder;

  RestoreProgress(Path home) {
    this.folder = new RecordFolder(home.resolve("host-restore-progress"), ".json");
  }

  private static String name(HostSource.Vm vm) {
    return vm.stored().key().toString();
  }

  Note read(HostSource.Vm vm) throws IOException {
    Path file = folder.file(name(vm));
    try {
      return ApiJson.mapper().readValue(Files.readString(file), Note.class);
    } catch (NoSuchFileException _) {
      return Note.NONE;
    } catch (JacksonException e) {
      throw new DamagedException(
          ProblemCode.CATALOG, file + " is damaged", "Delete it, and repeat the command.", e);
    }
  }

  /// Keeps the repetition of this run from taking an earlier run's result for its own.
  void forgetLapsed(List<VmPlan> plans) throws IOException {
    for (VmPlan plan : plans) {
      if (plan.data() == VmComparison.Data.DIFFERENT) {
        update(plan.vm(), it -> new Note(it.autostart(), it.start(), null));
      }
    }
  }

  void update(HostSource.Vm vm, UnaryOperator<Note> change) throws IOException {
    Note before = read(vm);
    Note after = change.apply(before);
    if (after.equals(Note.NONE)) {
      folder.delete(name(vm));
    } else if (!after.equals(before)) {
      folder.write(name(vm), ApiJson.compact(after));
    }
  }
}
