// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.image.KeySource;
import io.varve.image.qcow2.NewEncryption;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Encryption;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.RedoLogs;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.qcow2.crypto.CipherAlgorithm;
import io.varve.image.qcow2.crypto.CipherMode;
import io.varve.image.qcow2.crypto.HashAlgorithm;
import io.varve.image.qcow2.crypto.IvGenerator;
import io.varve.image.qcow2.crypto.KeyWork;
import io.varve.image.qcow2.crypto.LuksInfo;
import io.varve.image.qcow2.crypto.LuksOptions;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;

/// A qcow2 image with a LUKS header. The input lacks the key material, whose mutation could only
/// make the passphrase wrong; the second of its [SparseFiles] selects the material to add.
final class LuksTarget implements FuzzTarget {
  /// A header may ask for about 20 s of key derivation for each slot, which is not a finding.
  private static final int MAX_ITERATIONS = 2000;

  private static final KeySource PASSPHRASE = _ -> "passphrase".getBytes(UTF_8);

  private record Sample(byte[] image, int materialAt, byte[] material) {}

  private final List<Sample> samples = new ArrayList<>();
  private final RedoLogs logs;

  LuksTarget(Sandbox sandbox) throws IOException {
    logs = new RedoLogs(sandbox.directory("logs"), "host", "boot", 16);
    LuksOptions fast = LuksOptions.defaults().withCipher(CipherAlgorithm.AES_128).withIterMillis(1);
    samples.add(sample(fast));
    samples.add(sample(fast.withMode(CipherMode.CBC).withIvGenerator(IvGenerator.ESSIV)));
    samples.add(sample(fast.withMode(CipherMode.CTR).withHash(HashAlgorithm.SHA1)));
  }

  private static Sample sample(LuksOptions options) throws IOException {
    AtomicLong nanos = new AtomicLong();
    KeyWork work = new KeyWork(new Random(1), () -> nanos.addAndGet(1_000_000_000));
    MemoryStorage file = SparseFiles.empty("image");
    Qcow2Create.create(
        file,
        Qcow2CreateOptions.ofSize(1 << 16)
            .withClusterBits(12)
            .withEncryption(new NewEncryption(options, work, PASSPHRASE)));
    LuksInfo info;
    try (Qcow2Layer layer =
        Qcow2Layer.open(file.reopen(false), Qcow2Options.readWrite().withKeys(PASSPHRASE))) {
      info = layer.encryption().orElseThrow().luks();
    }
    byte[] image = file.toByteArray();
    int header = new String(image, ISO_8859_1).indexOf("LUKS\u00ba\u00be");
    int from = header + (int) info.slots().get(0).keyOffset();
    int to = header + (int) info.slots().get(1).keyOffset();
    byte[] material = Arrays.copyOfRange(image, from, to);
    Arrays.fill(image, from, to, (byte) 0);
    return new Sample(image, from, material);
  }

  @Override
  public List<Seed> seeds() {
    return IntStream.range(0, samples.size())
        .mapToObj(i ->
            Seed.valid(
                "cipher-" + i, SparseFiles.encode(samples.get(i).image, new byte[] {(byte) i})))
        .toList();
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    List<MemoryStorage> files = SparseFiles.decode(input);
    MemoryStorage image = files.getFirst();
    Sample sample = SparseFiles.choose(files.get(1), samples);
    image.write(sample.materialAt, ByteBuffer.wrap(sample.material));
    trial.attempt(() -> Qcow2Check.check(image.reopen(true), CheckProgress.NONE));
    Qcow2Options options = Qcow2Options.readOnly().withRedoLogs(logs);
    try (Qcow2Layer layer = Qcow2Layer.open(image.reopen(true), options.withoutData())) {
      if (layer.encryption().map(Qcow2Encryption::luks).filter(LuksTarget::isSlow).isPresent()) {
        trial.refused("its key derivation is slow");
        return;
      }
    }
    try (Qcow2Layer layer =
        Qcow2Layer.open(
            image, options.withWritable(true).withKeys(PASSPHRASE).withLegacyAesWrites(true))) {
      Layers.write(layer);
      Layers.read(layer);
    }
  }

  private static boolean isSlow(LuksInfo luks) {
    return luks.masterKeyIterations() > MAX_ITERATIONS
        || luks.slots().stream().anyMatch(slot -> slot.iterations() > MAX_ITERATIONS);
  }
}
