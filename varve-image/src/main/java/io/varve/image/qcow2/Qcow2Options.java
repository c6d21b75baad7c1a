// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.KeySource;
import io.varve.image.qcow2.format.Header;
import io.varve.image.qcow2.io.WriteRules;
import java.io.IOException;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// How to open a qcow2 layer. Immutable: every `with…` method returns another value.
public final class Qcow2Options {
  private static final long DEFAULT_CACHE = 32L << 20;

  private boolean writable;
  private long cacheBytes = DEFAULT_CACHE;
  private boolean punchFreed;
  private boolean requireWhole;
  private boolean discardNoUnref;
  private boolean qemuLayout;
  private OverlapRules overlapRules = OverlapRules.CACHED;
  private boolean withData = true;
  private Consumer<String> notices = Qcow2Options::ignore;
  private KeySource keys = KeySource.NONE;
  private boolean legacyAesWrites;
  private boolean forCheck;
  private boolean sealKept;
  private @Nullable DataFileSource dataFile;
  private @Nullable Boolean lazyRefcounts;
  private @Nullable Logging logging;
  private @Nullable RedoLogs redoLogs;

  private Qcow2Options() {}

  private static void ignore(String notice) {}

  private Qcow2Options(Qcow2Options from) {
    writable = from.writable;
    cacheBytes = from.cacheBytes;
    punchFreed = from.punchFreed;
    requireWhole = from.requireWhole;
    discardNoUnref = from.discardNoUnref;
    qemuLayout = from.qemuLayout;
    overlapRules = from.overlapRules;
    withData = from.withData;
    notices = from.notices;
    keys = from.keys;
    legacyAesWrites = from.legacyAesWrites;
    dataFile = from.dataFile;
    forCheck = from.forCheck;
    sealKept = from.sealKept;
    lazyRefcounts = from.lazyRefcounts;
    logging = from.logging;
    redoLogs = from.redoLogs;
  }

  public static Qcow2Options readOnly() {
    return new Qcow2Options();
  }

  /// Opens for writing. Freed clusters are punched out if the file system supports that.
  public static Qcow2Options readWrite() {
    Qcow2Options options = new Qcow2Options();
    options.writable = true;
    options.punchFreed = true;
    return options;
  }

  /// Whether the layer is opened for writing, which first repairs a dirty image.
  public boolean writable() {
    return writable;
  }

  /// The size of the cache for L2 tables and refcount blocks, in bytes. Excludes the L1 table.
  public long cacheBytes() {
    return cacheBytes;
  }

  /// Whether a cluster beyond the end of the file is reported as truncation. Otherwise it reads as
  /// zeros, as in QEMU.
  public boolean requireWhole() {
    return requireWhole;
  }

  /// The metadata structures that each write is checked against.
  public OverlapRules overlapRules() {
    return overlapRules;
  }

  WriteRules writeRules() {
    return new WriteRules(punchFreed, discardNoUnref, qemuLayout);
  }

  /// False to open for metadata only: no data file is opened, no key is needed, and guest data
  /// cannot be read.
  public boolean withData() {
    return withData;
  }

  /// Receives the warnings that QEMU would print, about repairs on opening and detected corruption.
  public Consumer<String> notices() {
    return notices;
  }

  public KeySource keys() {
    return keys;
  }

  /// Opens an external data file; null: images that have one are refused.
  public @Nullable DataFileSource dataFile() {
    return dataFile;
  }

  public Qcow2Options withWritable(boolean write) {
    Qcow2Options next = new Qcow2Options(this);
    next.writable = write;
    return next;
  }

  public Qcow2Options withCacheBytes(long bytes) {
    Qcow2Options next = new Qcow2Options(this);
    next.cacheBytes = bytes;
    return next;
  }

  public Qcow2Options withPunchFreed(boolean punch) {
    Qcow2Options next = new Qcow2Options(this);
    next.punchFreed = punch;
    return next;
  }

  public Qcow2Options withRequireWhole(boolean whole) {
    Qcow2Options next = new Qcow2Options(this);
    next.requireWhole = whole;
    return next;
  }

  /// A discarded or zeroed cluster keeps its host cluster (`discard-no-unref` in QEMU).
  public Qcow2Options withDiscardNoUnref(boolean keep) {
    Qcow2Options next = new Qcow2Options(this);
    next.discardNoUnref = keep;
    return next;
  }

  /// Enables *QEMU layout mode*, which places and preallocates clusters exactly as QEMU does. A
  /// freed cluster can be reused by the very next change, at the cost of an extra flush; normally
  /// it waits for the next regular one. If clusters are freed repeatedly, only the first changes
  /// match exactly, and after that up to 64 MiB may be pending. A dirty image is repaired as QEMU
  /// does it, with a notice for each repair.
  public Qcow2Options withQemuLayout(boolean as) {
    Qcow2Options next = new Qcow2Options(this);
    next.qemuLayout = as;
    return next;
  }

  public Qcow2Options withOverlapRules(OverlapRules rules) {
    Qcow2Options next = new Qcow2Options(this);
    next.overlapRules = rules;
    return next;
  }

  public Qcow2Options withoutData() {
    Qcow2Options next = new Qcow2Options(this);
    next.withData = false;
    return next;
  }

  public Qcow2Options withNotices(Consumer<String> listener) {
    Qcow2Options next = new Qcow2Options(this);
    next.notices = listener;
    return next;
  }

  public Qcow2Options withKeys(KeySource source) {
    Qcow2Options next = new Qcow2Options(this);
    next.keys = source;
    return next;
  }

  public Qcow2Options withDataFile(@Nullable DataFileSource source) {
    Qcow2Options next = new Qcow2Options(this);
    next.dataFile = source;
    return next;
  }

  /// Overrides the use of lazy refcounts, which apply only with [#withQemuLayout].
  ///
  /// @param lag true or false to force the setting; null to follow the header, as QEMU does
  public Qcow2Options withLazyRefcounts(@Nullable Boolean lag) {
    Qcow2Options next = new Qcow2Options(this);
    next.lazyRefcounts = lag;
    return next;
  }

  /// Makes a writable layer survive a kill of this process: every change that has returned, or that
  /// a read has seen, is recovered by the next opener. See [RedoLogs]. Not with [#withQemuLayout].
  ///
  /// @param disk the same for all layers of a disk; see [RedoLogs#hasLostWrites]
  /// @param ids random ids for new logs, such as `UUID::randomUUID`
  public Qcow2Options withRedoLog(UUID disk, Supplier<UUID> ids) {
    Qcow2Options next = new Qcow2Options(this);
    next.logging = new Logging(disk, ids);
    return next;
  }

  /// Sets the location of redo logs, instead of [RedoLogs#local()].
  public Qcow2Options withRedoLogs(RedoLogs logs) {
    Qcow2Options next = new Qcow2Options(this);
    next.redoLogs = logs;
    return next;
  }

  record Logging(UUID disk, Supplier<UUID> ids) {}

  @Nullable Logging logging() {
    return logging;
  }

  RedoLogs redoLogs() throws IOException {
    return redoLogs != null ? redoLogs : RedoLogs.local();
  }

  boolean countsMayLag(Header header) {
    boolean wanted = lazyRefcounts == null ? header.lazyRefcounts() : lazyRefcounts;
    return qemuLayout && wanted && header.version() >= 3;
  }

  /// True if the image is opened for a check, and so tolerates the damage that the check reports.
  public boolean forCheck() {
    return forCheck;
  }

  public Qcow2Options withForCheck(boolean check) {
    Qcow2Options next = new Qcow2Options(this);
    next.forCheck = check;
    return next;
  }

  /// True if a frozen layer keeps its seal when opened for writing, because the caller preserves
  /// its content or repairs it. Any other writable open is recorded in the header.
  public boolean sealKept() {
    return sealKept || forCheck;
  }

  public Qcow2Options withSealKept(boolean kept) {
    Qcow2Options next = new Qcow2Options(this);
    next.sealKept = kept;
    return next;
  }

  /// True if an image with the legacy AES encryption may be written to, and is read without a
  /// notice: as in QEMU's tools, and nowhere else.
  public boolean legacyAesWrites() {
    return legacyAesWrites;
  }

  public Qcow2Options withLegacyAesWrites(boolean allowed) {
    Qcow2Options next = new Qcow2Options(this);
    next.legacyAesWrites = allowed;
    return next;
  }
}
