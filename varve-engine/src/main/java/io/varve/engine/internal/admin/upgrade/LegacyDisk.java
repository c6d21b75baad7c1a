// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.upgrade;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.admin.upgrade.LegacyLog.Write;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.UUID;

/// The files that an old server kept about one disk, beside its socket:
///
/// | file | content |
/// |---|---|
/// | `.about` | the boot id; each layer that was written; `from N` once earlier layers are durable |
/// | `.notes` | see [LegacyLog] |
/// | `.copied` | the data, if a second server had begun to replay it; may be in the home |
/// | `.owed` | that server gave up at this file's modification time |
///
/// Each layer's writes are copied to the home and written again; then `.about` is cut to its first
/// line. Every step can be repeated.
///
/// These files cannot prove that a layer is unchanged since the crash. Its index shows some
/// changes, and only its modification time shows the others. Either sign refuses the migration.
/// Neither ever discards a write: that is the user's decision.
record LegacyDisk(Context context, PoolDirectory poolDir, DiskRow disk, Path socket) {
  private static final Path BOOT = Path.of("/proc/sys/kernel/random/boot_id");
  private static final String FROM = "from ";

  /// How long after its last heartbeat an old server may still have written.
  private static final long GRACE_MILLIS = 500;

  private Path beside(String suffix) {
    return socket.resolveSibling(disk.id() + suffix);
  }

  private Path inHome(String suffix) {
    return context.config().home().resolve(disk.id() + suffix);
  }

  /// Empty if there is no such file, or the host has rebooted since.
  private List<String> about() throws IOException {
    Path file = beside(".about");
    List<String> lines = Files.notExists(file) ? List.of() : Files.readAllLines(file);
    boolean current = !lines.isEmpty() && lines.getFirst().equals(Files.readString(BOOT).strip());
    return current ? lines : List.of();
  }

  boolean isPending() throws IOException {
    return about().size() > 1;
  }

  void replay() throws IOException {
    List<String> lines = about();
    if (lines.size() < 2) {
      return;
    }
    List<Path> layers = new ArrayList<>();
    int from = 0;
    for (String line : lines.subList(1, lines.size())) {
      if (line.matches(FROM + "\\d{1,9}")) {
        from = Integer.parseInt(line.substring(FROM.length()));
      } else {
        layers.add(Path.of(line));
      }
    }
    Path oldCopy = Files.exists(beside(".copied")) ? beside(".copied") : inHome(".copied");
    if (Files.exists(oldCopy)) {
      finishOldReplay(oldCopy, layers.getLast());
    } else {
      LegacyLog log = readLog();
      for (int i = from; i < layers.size(); i++) {
        replay(layers.get(i), log.latestOf(i), log.heartbeat(), inHome(".replay" + i));
      }
    }
    context.step("migrate", "replayed");
    AtomicFile.singleWriter(beside(".about")).withoutFlush().write(lines.getFirst() + "\n");
  }

  private LegacyLog readLog() {
    try {
      return LegacyLog.read(beside(".notes"));
    } catch (IOException e) {
      throw refusal("their log cannot be read: " + e, "");
    }
  }

  private void replay(Path layer, List<Write> writes, long heartbeat, Path copy)
      throws IOException {
    if (writes.isEmpty()) {
      return;
    }
    requireActive(layer);
    if (!WriteCopy.isComplete(copy)) {
      FileStorage file = FileStorage.open(layer, FileAccess.READ_ONLY, LockMode.SHARED_READER);
      try (Qcow2Layer image = Qcow2Layer.open(file, Qcow2Options.readOnly())) {
        requireClustersUnused(image, writes);
        requireUnmodified(layer, heartbeat);
        WriteCopy.make(writes, file, copy);
      }
    }
    context.step("migrate", "copied");
    write(layer, copy, WriteCopy.PREFIX);
  }

  /// That server wrote into the active layer, which an interrupted snapshot may have added.
  private void finishOldReplay(Path copy, Path last) throws IOException {
    Path active = poolDir.file(Layers.active(context, disk));
    UUID id = identity(last).layerId();
    VarveIdentity top = identity(active);
    if (!id.equals(top.layerId()) && !(id.equals(top.parentId()) && isEmpty(active))) {
      throw refusal("the disk has changed since", "");
    }
    if (Files.exists(beside(".owed"))) {
      requireUnmodified(last, Files.getLastModifiedTime(beside(".owed")).toMillis());
    }
    write(active, copy, 0);
  }

  private static boolean isEmpty(Path layer) throws IOException {
    try (Qcow2Layer image = LayerFiles.openToInspect(layer)) {
      return !FileFacts.holdsAnything(image);
    }
  }

  private void write(Path layer, Path copy, int start) throws IOException {
    ChainOptions options =
        ChainOptions.readWrite(poolDir.gate())
            .withMaxDepth(Layers.MAX_DEPTH)
            .withOpenLayers(Layers.MAX_DEPTH)
            .withWrap(Fence::confirmOpened);
    try (Chain chain = Chain.open(layer, LayerFormat.QCOW2, options)) {
      WriteCopy.writeInto(chain, copy, start);
    }
  }

  private VarveIdentity identity(Path layer) throws IOException {
    if (Files.notExists(layer)) {
      throw refusal(layer + " no longer exists", "");
    }
    return LayerFiles.identity(layer)
        .filter(own -> own.diskId().equals(disk.id()))
        .orElseThrow(() -> refusal(layer + " is not a layer of this disk", ""));
  }

  private void requireActive(Path layer) throws IOException {
    if (identity(layer).role() != VarveIdentity.Role.ACTIVE) {
      throw refusal("a snapshot was taken without them", "");
    }
  }

  /// Another writer takes the clusters of unflushed writes for free ones.
  private void requireClustersUnused(Qcow2Layer image, List<Write> writes) throws IOException {
    NavigableMap<Long, LayerExtent> byHost = new TreeMap<>();
    for (long at = 0; at < image.size(); ) {
      LayerExtent extent = image.lookup(GuestOffset.of(at), image.size() - at);
      if (extent.kind() == ExtentKind.DATA) {
        byHost.put(extent.hostOffset(), extent);
      }
      at = extent.end();
    }
    for (Write write : writes) {
      for (Map.Entry<Long, LayerExtent> used =
              write.isZero() ? null : byHost.lowerEntry(write.host() + write.length());
          used != null && used.getKey() + used.getValue().length() > write.host();
          used = byHost.lowerEntry(used.getKey())) {
        if (used.getKey() - used.getValue().start() != write.host() - write.offset()) {
          throw refusal("another program has overwritten them", "");
        }
      }
    }
  }

  private void requireUnmodified(Path layer, long heartbeat) throws IOException {
    if (Files.getLastModifiedTime(layer).toMillis() > heartbeat + GRACE_MILLIS) {
      throw refusal(
          layer + " was modified after the crash",
          "If you are sure that no program has written to it, run 'touch -d @%d %s' and try again. "
              .formatted(heartbeat / 1000, ShellWord.of(layer)));
    }
  }

  private RefusedException refusal(String why, String otherFix) {
    return new RefusedException(
        ProblemCode.CONFLICT,
        "the previous varve serve crashed with unflushed writes to %s/%s, which cannot be replayed: %s"
            .formatted(poolDir.row().name(), disk.name(), why),
        otherFix
            + "To discard these writes, stop the VM and run: rm "
            + ShellWord.of(beside(".about")));
  }

  /// Once nothing is pending.
  void deleteLeftovers() throws IOException {
    for (String suffix : List.of(".notes", ".copied", ".copied.part", ".owed", ".putting")) {
      Files.deleteIfExists(beside(suffix));
    }
    try (var copies =
        Files.newDirectoryStream(context.config().home(), disk.id() + ".{copied,replay}*")) {
      for (Path copy : copies) {
        Files.deleteIfExists(copy);
      }
    }
  }
}
