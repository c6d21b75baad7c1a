// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.qcow2.NewEncryption;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Intake;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.CheckReport;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.qcow2.crypto.CipherAlgorithm;
import io.varve.image.qcow2.crypto.LuksOptions;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.image.storage.internal.MemoryStorage;
import io.varve.testkit.GuestReader;
import io.varve.testkit.ReferenceDisk;
import io.varve.testkit.SeededTest;
import io.varve.testkit.Stamp;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.random.RandomGenerator;

/// Guests whose data lies in turn in the same clusters, while some writes fail half-way, snapshots
/// come and go, or what shows from beneath is copied up. Each finds what it wrote.
class SharedClustersTest {
  private static final int GUESTS = 4;
  private static final int STEPS = 60;
  private static final int SIZE = 384 << 10;

  private enum Kind {
    PLAIN,
    ENCRYPTED,
    DATA_FILE,
    RAW_DATA_FILE
  }

  /// Makes half of some writes and fails then.
  private static final class Failing extends ForwardingStorage {
    private final SplittableRandom random;
    private volatile int oneIn;

    Failing(Storage inner, long seed) {
      super(inner);
      this.random = new SplittableRandom(seed);
    }

    @Override
    public void write(long position, ByteBuffer src) throws IOException {
      boolean fails;
      synchronized (random) {
        fails = oneIn > 0 && random.nextInt(oneIn) == 0;
      }
      if (fails) {
        super.write(position, src.slice(src.position(), src.remaining() / 2));
        throw new IOException("failed on purpose: write at " + position);
      }
      super.write(position, src);
    }
  }

  private interface Io {
    void run() throws IOException;
  }

  private static void untilItWorks(Io io) throws IOException {
    for (int i = 0; ; i++) {
      try {
        io.run();
        return;
      } catch (IOException e) {
        if (i == 50 || !String.valueOf(e.getMessage()).startsWith("failed on purpose")) {
          throw e;
        }
      }
    }
  }

  /// Has every fourth stripe of the disk.
  private record Guest(
      Qcow2Layer layer, Below base, int number, int stripe, byte[] expected, RandomGenerator random)
      implements Callable<Void> {
    @Override
    public Void call() throws IOException {
      for (int i = 0; i < STEPS; i++) {
        int at = (number + GUESTS * random.nextInt(SIZE / stripe / GUESTS)) * stripe;
        switch (random.nextInt(10)) {
          case 0 -> untilItWorks(layer::flush);
          case 1 -> {
            ZeroMode mode = random.nextBoolean() ? ZeroMode.UNMAP : ZeroMode.KEEP;
            untilItWorks(() -> layer.zero(GuestOffset.of(at), stripe, mode, base));
            Arrays.fill(expected, at, at + stripe, (byte) 0);
          }
          case 2, 3 ->
              assertThat(GuestReader.of(layer, base).bytes(at, stripe))
                  .isEqualTo(Arrays.copyOfRange(expected, at, at + stripe));
          default -> {
            byte[] bytes = new byte[stripe];
            random.nextBytes(bytes);
            untilItWorks(() -> layer.write(GuestOffset.of(at), ByteBuffer.wrap(bytes), base));
            System.arraycopy(bytes, 0, expected, at, stripe);
          }
        }
      }
      return null;
    }
  }

  private static Qcow2CreateOptions image(Kind kind, boolean subclusters, int clusterBits) {
    Qcow2CreateOptions plain =
        Qcow2CreateOptions.ofSize(SIZE).withClusterBits(clusterBits).withExtendedL2(subclusters);
    LuksOptions luks = LuksOptions.defaults().withCipher(CipherAlgorithm.AES_128).withIterMillis(1);
    return switch (kind) {
      case PLAIN -> plain;
      case ENCRYPTED -> plain.withEncryption(NewEncryption.luks(luks, _ -> "key".getBytes(UTF_8)));
      case DATA_FILE -> plain.withDataFile("data", false);
      case RAW_DATA_FILE -> plain.withDataFile("data", true);
    };
  }

  @SeededTest(12)
  void eachFindsWhatItWrote(RandomGenerator random) throws Exception {
    Kind kind = Kind.values()[random.nextInt(4)];
    boolean subclusters = random.nextBoolean();
    int clusterBits = subclusters ? 14 + random.nextInt(2) : 12 + random.nextInt(4);
    boolean overlay = kind != Kind.RAW_DATA_FILE && random.nextBoolean();
    int stripe = random.nextBoolean() ? 512 * random.nextInt(1, 40) : random.nextInt(300, 20_000);
    boolean inFile = kind == Kind.PLAIN || kind == Kind.ENCRYPTED;
    // An image with a data file takes no snapshots.
    boolean faults = !inFile || random.nextBoolean();
    String scene =
        "%s, subclusters %s, 2^%d, overlay %s, stripes of %d, faults %s"
            .formatted(kind, subclusters, clusterBits, overlay, stripe, faults);

    ReferenceDisk shown = new ReferenceDisk(SIZE);
    if (overlay) {
      shown.write(0, Stamp.data(0, SIZE, 7));
    }
    Below base = overlay ? shown.asBase() : Below.NOTHING;
    byte[] expected = shown.bytes(0, SIZE);
    MemoryStorage file = new MemoryStorage("image");
    MemoryStorage data = new MemoryStorage("data");
    if (inFile) {
      Qcow2Create.create(file, image(kind, subclusters, clusterBits));
    } else {
      Qcow2Create.create(file, data, image(kind, subclusters, clusterBits));
    }
    Failing failing = new Failing(file.reopen(false), random.nextLong());
    Failing failingData = new Failing(data.reopen(false), random.nextLong());
    Qcow2Options options = Qcow2Options.readWrite().withKeys(_ -> "key".getBytes(UTF_8));
    try (Qcow2Layer layer =
            Qcow2Layer.open(
                new SlowStorage(failing, random.nextLong()),
                inFile ? options : options.withDataFile((_, _) -> failingData));
        ExecutorService threads = Executors.newFixedThreadPool(GUESTS + 1)) {
      failing.oneIn = faults ? 30 : 0;
      failingData.oneIn = failing.oneIn;
      List<Callable<Void>> work = new ArrayList<>();
      for (int i = 0; i < GUESTS; i++) {
        RandomGenerator own = new SplittableRandom(random.nextLong());
        work.add(new Guest(layer, base, i, stripe, expected, own));
      }
      RandomGenerator own = new SplittableRandom(random.nextLong());
      work.add(() -> faults ? copyUp(layer, base, own) : snapshots(layer));
      for (Future<Void> done : threads.invokeAll(work)) {
        done.get();
      }
      failing.oneIn = 0;
      failingData.oneIn = 0;
      assertAll(layer, base, expected, scene);
    } catch (Exception e) {
      throw new AssertionError(scene, e);
    }
    CheckReport report = Qcow2Check.check(file.reopen(true), CheckProgress.NONE);
    assertThat(report.sound() && report.leaks() == 0).as("%s: %s", scene, report).isTrue();
    Qcow2Options again = inFile ? options : options.withDataFile((_, _) -> data.reopen(false));
    try (Qcow2Layer layer = Qcow2Layer.open(file.reopen(false), again)) {
      assertAll(layer, base, expected, scene);
    }
    if (kind == Kind.RAW_DATA_FILE) {
      ByteBuffer raw = ByteBuffer.allocate(SIZE);
      data.read(0, raw);
      assertThat(Arrays.mismatch(raw.array(), expected)).as(scene).isEqualTo(-1);
    }
  }

  private static void assertAll(Qcow2Layer layer, Below base, byte[] expected, String scene)
      throws IOException {
    byte[] found = GuestReader.of(layer, base).bytes(0, SIZE);
    assertThat(Arrays.mismatch(found, expected)).as(scene).isEqualTo(-1);
  }

  private static Void copyUp(Qcow2Layer layer, Below base, RandomGenerator random)
      throws IOException {
    for (int i = 0; i < STEPS / 2; i++) {
      int length = 4096 * random.nextInt(1, 8);
      int at = 4096 * random.nextInt((SIZE - length) / 4096);
      untilItWorks(() -> {
        ByteBuffer beneath = ByteBuffer.allocate(length);
        base.read(GuestOffset.of(at), beneath);
        new Qcow2Intake(layer).fill(GuestOffset.of(at), beneath.clear(), base);
      });
    }
    return null;
  }

  private static Void snapshots(Qcow2Layer layer) throws IOException {
    for (int i = 0; i < 6; i++) {
      layer.snapshots().create("s" + i, Instant.EPOCH);
      if (i > 0) {
        layer.snapshots().delete("s" + (i - 1));
      }
    }
    return null;
  }
}
