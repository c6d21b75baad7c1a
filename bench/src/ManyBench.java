// SPDX-License-Identifier: Apache-2.0

import io.varve.image.BackingReference;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;

/// Many callers of one disk at once, for `bench/many`: on a store whose flush takes 20 ms, and on
/// the real disk. The last column has the same calls on a plain file of the real disk: what the
/// kernel and the machine make callers wait, whatever lies in the file.
///
/// Arguments: the folder, MiB that are not flushed when a snapshot is taken, snapshots; a part of
/// the names of those figures that are wanted.
final class ManyBench {
  private static final int BLOCK = 4096;
  private static final int CLUSTER = 64 << 10;
  private static final long SIZE = 64L << 20;
  private static final int PIECE = 32 << 20;
  private static final int CALLERS = 16;
  private static final int READERS = 8;
  private static final long GIB = 1L << 30;

  private static String only = "";

  private final Path folder;
  private final boolean slow;
  private final boolean plain;
  private final AtomicLong flushes = new AtomicLong();
  private int files;

  private ManyBench(Path folder, boolean slow, boolean plain) {
    this.folder = folder;
    this.slow = slow;
    this.plain = plain;
  }

  /// What callers use: a disk, or a plain file.
  private interface Target extends AutoCloseable {
    void read(long at, ByteBuffer dst) throws IOException;

    void write(long at, ByteBuffer src) throws IOException;

    void flush() throws IOException;

    void discard(long at, long length) throws IOException;

    /// A snapshot; of a plain file a flush.
    void freeze() throws IOException;

    @Override
    void close() throws IOException;
  }

  private record PlainFile(FileStorage file) implements Target {
    @Override
    public void read(long at, ByteBuffer dst) throws IOException {
      file.read(at, dst);
    }

    @Override
    public void write(long at, ByteBuffer src) throws IOException {
      file.write(at, src);
    }

    @Override
    public void flush() throws IOException {
      file.flush();
    }

    @Override
    public void discard(long at, long length) throws IOException {
      // As a disk does: a single call would keep all others out until its end.
      for (long from = at; from < at + length; from += PIECE) {
        file.punch(from, PIECE);
      }
    }

    @Override
    public void freeze() throws IOException {
      file.flush();
    }

    @Override
    public void close() throws IOException {
      file.close();
    }
  }

  private record Disk(Chain chain, Path next) implements Target {
    @Override
    public void read(long at, ByteBuffer dst) throws IOException {
      chain.read(GuestOffset.of(at), dst);
    }

    @Override
    public void write(long at, ByteBuffer src) throws IOException {
      chain.write(GuestOffset.of(at), src);
    }

    @Override
    public void flush() throws IOException {
      chain.flush();
    }

    @Override
    public void discard(long at, long length) throws IOException {
      chain.discard(GuestOffset.of(at), length);
    }

    @Override
    public void freeze() throws IOException {
      chain.addOverlay(next);
    }

    @Override
    public void close() throws IOException {
      chain.close();
    }
  }

  private interface Figure {
    String of(ManyBench bench) throws Exception;
  }

  public static void main(String[] words) throws Exception {
    Path folder = Path.of(words[0]);
    int unflushed = Integer.parseInt(words[1]);
    int snapshots = Integer.parseInt(words[2]);
    only = words.length > 3 ? words[3] : "";
    System.out.println(
        "| figure | flush takes 20 ms | real disk | plain file on it |\n|---|---|---|---|");
    row(
        folder,
        "for comparison: longest read, longest write in a second, nothing else",
        b -> b.calm());
    row(
        folder,
        "median read beside a thread that writes and flushes, over a read alone",
        b -> b.read());
    row(folder, "16 flushes at once over one, after overwrites in place", b -> b.flushes(false));
    row(folder, "the same after writes to new clusters", b -> b.flushes(true));
    row(
        folder,
        "snapshot with %d MiB unflushed, %d times: pause of writes, median / worst; of reads"
            .formatted(unflushed, snapshots),
        b -> b.snapshots(unflushed, snapshots));
    row(folder, "discard of 4 GiB: longest read, longest write; all of it", b -> b.discards());
    row(folder, "4 KiB cached reads by 8 threads, over plain reads of the file", b -> b.cached());
    row(folder, "4 KiB write into a fresh overlay, one thread", b -> b.fresh());
  }

  private static void row(Path folder, String name, Figure figure) throws Exception {
    if (!name.contains(only)) {
      return;
    }
    String slow = figure.of(new ManyBench(folder, true, false));
    String real = figure.of(new ManyBench(folder, false, false));
    String plain = figure.of(new ManyBench(folder, false, true));
    System.out.printf("| %s | %s | %s | %s |%n", name, slow, real, plain);
    deleteAll(folder);
  }

  private static void deleteAll(Path folder) throws IOException {
    try (var files = Files.list(folder)) {
      for (Path file : files.toList()) {
        Files.delete(file);
      }
    }
  }

  private final class Store extends ForwardingStorage {
    Store(Storage inner) {
      super(inner);
    }

    @Override
    public void flush() throws IOException {
      flushes.incrementAndGet();
      if (!slow) {
        super.flush();
        return;
      }
      // A device has one flush at a time.
      synchronized (flushes) {
        try {
          TimeUnit.MILLISECONDS.sleep(20);
        } catch (InterruptedException e) {
          throw new IOException(e);
        }
      }
    }
  }

  private Path make(long size, Path base) throws IOException {
    Path file = folder.resolve((plain ? "q" : slow ? "s" : "r") + files++);
    BackingReference backing =
        base == null ? null : new BackingReference(base.getFileName().toString(), "qcow2");
    try (FileStorage storage = FileStorage.create(file, LockMode.NONE)) {
      Qcow2Create.create(
          storage, Qcow2CreateOptions.ofSize(size).withExtendedL2(true).withBacking(backing));
    }
    return file;
  }

  private Target open(long size, Path base) throws IOException {
    if (plain) {
      FileStorage file = FileStorage.create(folder.resolve("p" + files++), LockMode.NONE);
      file.truncate(size);
      return new PlainFile(file);
    }
    Path file = make(size, base);
    return new Disk(open(file), make(size, file));
  }

  private Chain open(Path file) throws IOException {
    return Chain.open(
        file,
        LayerFormat.QCOW2,
        ChainOptions.readWrite(OpenGate.anyPlainFile()).withWrap(Store::new));
  }

  private Target filled(long size) throws IOException {
    Target disk = open(size, null);
    write(disk, 0, (int) size);
    disk.flush();
    return disk;
  }

  private static void write(Target disk, long at, int length) throws IOException {
    byte[] bytes = new byte[Math.min(length, 1 << 20)];
    Arrays.fill(bytes, (byte) 7);
    for (int done = 0; done < length; done += bytes.length) {
      int piece = Math.min(bytes.length, length - done);
      disk.write(at + done, ByteBuffer.wrap(bytes, 0, piece));
    }
  }

  /// Does something anywhere on a disk, again and again, and notes how long each took.
  private static final class Caller implements Runnable {
    interface Call {
      void at(long position) throws IOException;
    }

    private final AtomicBoolean stop;
    private final Call call;
    private final long size;
    private final SplittableRandom random;
    private long[] times = new long[1 << 16];
    private long pause;
    private int count;
    private volatile long calls;

    Caller(AtomicBoolean stop, long size, int seed, Call call) {
      this.stop = stop;
      this.size = size;
      this.call = call;
      this.random = new SplittableRandom(seed);
    }

    @Override
    public void run() {
      try {
        while (!stop.get()) {
          // Not one after the other: of many in a row, few meet a flush.
          LockSupport.parkNanos(pause);
          long at = random.nextLong(size / BLOCK) * BLOCK;
          long start = System.nanoTime();
          call.at(at);
          if (count == times.length) {
            times = Arrays.copyOf(times, 2 * count);
          }
          times[count++] = System.nanoTime() - start;
          calls = count;
        }
      } catch (IOException e) {
        throw new java.io.UncheckedIOException(e);
      }
    }

    double median() {
      long[] all = Arrays.copyOf(times, count);
      Arrays.sort(all);
      return all[count / 2] / 1e6;
    }

    /// Milliseconds of the longest call from number `from` on.
    double longest(long from) {
      return Arrays.stream(times, (int) Math.min(from, count), count).max().orElse(0) / 1e6;
    }

    double longest() {
      return longest(0);
    }
  }

  private interface Work {
    void run() throws Exception;
  }

  private static void beside(Work work, AtomicBoolean stop, Caller... callers) throws Exception {
    List<Thread> threads = new ArrayList<>();
    for (Caller caller : callers) {
      threads.add(Thread.ofPlatform().start(caller));
    }
    try {
      work.run();
    } finally {
      stop.set(true);
      for (Thread thread : threads) {
        thread.join();
      }
    }
  }

  private static Caller reader(Target disk, AtomicBoolean stop, long size, int seed) {
    ByteBuffer block = ByteBuffer.allocateDirect(BLOCK);
    return new Caller(stop, size, seed, at -> disk.read(at, block.clear()));
  }

  private static Caller writer(Target disk, AtomicBoolean stop, long size, int seed) {
    ByteBuffer block = ByteBuffer.allocateDirect(BLOCK);
    return new Caller(stop, size, seed, at -> disk.write(at, block.clear()));
  }

  /// For the longest call. Callers at full speed take all processors of a small machine, and then
  /// wait for the scheduler.
  private static Caller paced(Caller caller) {
    caller.pause = 100_000;
    return caller;
  }

  private String read() throws Exception {
    Path base = make(SIZE, null);
    try (Target full = new Disk(open(base), base)) {
      write(full, 0, (int) SIZE);
    }
    // What is written goes to new places, and changes the index.
    try (Target disk = open(SIZE, base)) {
      if (plain) {
        write(disk, 0, (int) SIZE);
      }
      reads(disk, 500);
      double[] ratios = new double[31];
      double[] longest = new double[ratios.length];
      for (int i = 0; i < ratios.length; i++) {
        double alone = reads(disk, 100).median();
        Caller reads = readsBesideFlushes(disk, i);
        ratios[i] = reads.median() / alone;
        longest[i] = reads.longest();
      }
      return "%.2f (longest %.1f ms)".formatted(median(ratios), longest(longest));
    }
  }

  private static Caller readsBesideFlushes(Target disk, int seed) throws Exception {
    AtomicBoolean stop = new AtomicBoolean();
    Caller writer =
        new Caller(
            stop,
            SIZE,
            seed,
            at -> {
              disk.write(at, ByteBuffer.allocate(BLOCK));
              disk.flush();
            });
    Caller[] reads = new Caller[1];
    beside(() -> reads[0] = reads(disk, 100), stop, writer);
    return reads[0];
  }

  /// What the machine alone makes callers wait.
  private String calm() throws Exception {
    try (Target disk = filled(SIZE)) {
      AtomicBoolean stop = new AtomicBoolean();
      Caller reader = paced(reader(disk, stop, SIZE, 1));
      Caller writer = paced(writer(disk, stop, SIZE, 1));
      beside(() -> Thread.sleep(1000), stop, reader, writer);
      return "%.1f, %.1f ms".formatted(reader.longest(), writer.longest());
    }
  }

  private static Caller reads(Target disk, long millis) throws Exception {
    AtomicBoolean stop = new AtomicBoolean();
    Caller reader = reader(disk, stop, SIZE, 2);
    reader.pause = 500_000;
    beside(() -> Thread.sleep(millis), stop, reader);
    return reader;
  }

  private String flushes(boolean fresh) throws Exception {
    double[] one = new double[31];
    double[] many = new double[one.length];
    long host = 0;
    Path base = make(SIZE, null);
    try (Target disk = fresh ? open(SIZE, base) : filled(SIZE)) {
      for (int i = 0; i < one.length; i++) {
        int at = i * 2 * CALLERS * CLUSTER;
        one[i] = flushAll(disk, 1, at);
        long before = flushes.get();
        many[i] = flushAll(disk, CALLERS, at + CALLERS * CLUSTER);
        host = Math.max(host, flushes.get() - before);
      }
    }
    String ratio = "%.1f of %.1f ms".formatted(median(many) / median(one), median(one));
    return plain ? ratio : ratio + " (%d host flushes at most)".formatted(host);
  }

  /// Milliseconds until so many callers have flushed. The same writes come before, for any number.
  private static double flushAll(Target disk, int callers, int at) throws Exception {
    for (int i = 0; i < CALLERS; i++) {
      disk.write(at + (long) i * CLUSTER, ByteBuffer.allocate(BLOCK));
    }
    CountDownLatch start = new CountDownLatch(1);
    // A pool, so that the end of a thread is not timed.
    try (ExecutorService threads = Executors.newFixedThreadPool(callers)) {
      List<Future<Long>> ends = new ArrayList<>();
      for (int i = 0; i < callers; i++) {
        ends.add(
            threads.submit(() -> {
              start.await();
              disk.flush();
              return System.nanoTime();
            }));
      }
      // Not timed: the callers reach the latch meanwhile.
      Thread.sleep(5);
      long begin = System.nanoTime();
      start.countDown();
      long longest = 0;
      for (Future<Long> end : ends) {
        longest = Math.max(longest, end.get() - begin);
      }
      return longest / 1e6;
    }
  }

  private String snapshots(int unflushed, int count) throws Exception {
    double[] writes = new double[count];
    double[] reads = new double[count];
    for (int i = 0; i < count; i++) {
      try (Target disk = open(GIB, null)) {
        write(disk, 0, unflushed << 20);
        AtomicBoolean stop = new AtomicBoolean();
        Caller writer = paced(writer(disk, stop, (long) unflushed << 20, i));
        Caller reader = paced(reader(disk, stop, (long) unflushed << 20, i));
        long[] before = new long[2];
        beside(
            () -> {
              Thread.sleep(20);
              before[0] = writer.calls;
              before[1] = reader.calls;
              disk.freeze();
            },
            stop,
            writer,
            reader);
        writes[i] = writer.longest(before[0]);
        reads[i] = reader.longest(before[1]);
      }
      deleteAll(folder);
    }
    return "%.1f / %.1f ms; %.1f / %.1f ms"
        .formatted(median(writes), longest(writes), median(reads), longest(reads));
  }

  /// The median of each figure.
  private String discards() throws Exception {
    double[][] figures = new double[3][plain ? 1 : 5];
    for (int i = 0; i < figures[0].length; i++) {
      double[] one = discard();
      for (int figure = 0; figure < one.length; figure++) {
        figures[figure][i] = one[figure];
      }
      deleteAll(folder);
    }
    return "%.1f, %.1f ms; %.0f ms"
        .formatted(median(figures[0]), median(figures[1]), median(figures[2]));
  }

  private double[] discard() throws Exception {
    long size = 4 * GIB + SIZE;
    try (Target disk = open(size, null)) {
      // One byte in each cluster: the file is as long as a full one, and mostly a hole.
      for (long at = 0; at < size; at += CLUSTER) {
        disk.write(at, ByteBuffer.allocate(1));
      }
      disk.flush();
      AtomicBoolean stop = new AtomicBoolean();
      Caller reader = paced(reader(disk, stop, size, 1));
      Caller writer = paced(writer(disk, stop, SIZE, 1));
      double[] took = new double[1];
      beside(
          () -> {
            Thread.sleep(50);
            long start = System.nanoTime();
            disk.discard(SIZE, 4 * GIB);
            took[0] = (System.nanoTime() - start) / 1e6;
          },
          stop,
          reader,
          writer);
      return new double[] {reader.longest(), writer.longest(), took[0]};
    }
  }

  private String cached() throws Exception {
    if (plain) {
      return "1";
    }
    double[] ratios = new double[5];
    Path file = make(SIZE, null);
    try (Target disk = new Disk(open(file), file)) {
      write(disk, 0, (int) SIZE);
      disk.flush();
      try (FileStorage plain = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.NONE)) {
        for (int i = 0; i < ratios.length; i++) {
          double ours = rate(disk::read);
          ratios[i] = ours / rate(plain::read);
        }
      }
    }
    return "%.2f".formatted(median(ratios));
  }

  private interface Read {
    void into(long at, ByteBuffer block) throws IOException;
  }

  private static double rate(Read read) throws Exception {
    AtomicBoolean stop = new AtomicBoolean();
    Caller[] readers = new Caller[READERS];
    for (int i = 0; i < READERS; i++) {
      ByteBuffer block = ByteBuffer.allocateDirect(BLOCK);
      readers[i] = new Caller(stop, SIZE, i, at -> read.into(at, block.clear()));
    }
    beside(() -> Thread.sleep(400), stop, readers);
    return Arrays.stream(readers).mapToLong(reader -> reader.calls).sum();
  }

  private String fresh() throws Exception {
    double[] micros = new double[9];
    Path base = make(SIZE, null);
    try (Target disk = new Disk(open(base), base)) {
      write(disk, 0, (int) SIZE);
    }
    for (int i = 0; i < micros.length; i++) {
      try (Target disk = open(SIZE, base)) {
        ByteBuffer block = ByteBuffer.allocateDirect(BLOCK);
        int count = (int) (SIZE / CLUSTER);
        long start = System.nanoTime();
        for (int n = 0; n < count; n++) {
          disk.write((long) n * CLUSTER + BLOCK, block.clear());
        }
        micros[i] = (System.nanoTime() - start) / 1e3 / count;
      }
    }
    return "%.1f µs".formatted(median(micros));
  }

  private static double median(double[] values) {
    double[] all = values.clone();
    Arrays.sort(all);
    return all[all.length / 2];
  }

  private static double longest(double[] values) {
    return Arrays.stream(values).max().orElse(0);
  }
}
