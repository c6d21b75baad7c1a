// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.PlainRepository;
import io.varve.backup.restic.Tree;
import io.varve.engine.ProgressListener;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.Keep;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.engine.replica.SnapshotContent;
import io.varve.fuzz.Discarding;
import io.varve.fuzz.FuzzTarget;
import io.varve.fuzz.Sandbox;
import io.varve.fuzz.Seed;
import io.varve.fuzz.Trial;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/// A backup repository, as the plaintext that [PlainRepository] takes. It is unlocked, listed,
/// checked and read.
public final class BackupRepositoryTarget implements FuzzTarget {
  private static final int CHUNK = 256 << 10;
  private static final Instant NOW = Instant.parse("2026-01-01T00:00:00Z");

  private final Path home;
  private final PlainRepository plain;
  private final RepositorySettings settings;
  private final Tree tree;

  public BackupRepositoryTarget(Sandbox sandbox) throws IOException {
    home = sandbox.directory("home");
    Path directory = sandbox.directory("repository");
    plain = new PlainRepository(directory);
    settings = new RepositorySettings(directory.toString(), null, null, 0, null);
    byte[] data = new byte[CHUNK];
    data[0] = 1;
    ChunkList chunks = new ChunkList(3L * CHUNK + 512, CHUNK);
    chunks.set(0, plain.add(data, true));
    chunks.set(3, plain.add(Arrays.copyOf(data, 512), false));
    tree =
        new Tree(
            Map.of(
                "vda.raw",
                chunks.toFile(length -> plain.add(new byte[length], true)),
                ReplicaState.DEFINITION,
                file(plain.add("<domain/>".getBytes(UTF_8), false), 9),
                Manifest.FILE,
                file(PlainRepository.MANIFEST_ID, 1)));
  }

  private static Tree.File file(Id blob, long size) {
    Tree.FileBuilder file = new Tree.FileBuilder();
    file.add(blob);
    return file.build(size);
  }

  @Override
  public List<Seed> seeds() {
    UUID id = new UUID(1, 1);
    ReplicaSnapshot snapshot = Manifest.portable(id, id, "a", NOW, 3L * CHUNK + 512, "text");
    ReplicaState state =
        new ReplicaState(
            id,
            "vm",
            "a",
            NOW,
            Consistency.CRASH,
            Consistency.CRASH,
            "libvirt",
            List.of(new ReplicaState.Member("disk", id, "vda")),
            List.of("vdb"),
            Map.of(ReplicaState.DEFINITION, 9L),
            id);
    List<Manifest.Disk> disks =
        List.of(new Manifest.Disk("disk", "vda.raw", id, 1, CHUNK, snapshot, List.of(id), true));
    String manifest =
        new Manifest("vm", id, 1, Keep.parse("7d,4w"), false, false, disks, state, "{}", null)
            .encode()
            .toString();
    String file =
        "{\"time\":\"%s\",\"tree\":\"%s\",\"tags\":[\"varve\"]"
            .formatted(NOW, PlainRepository.TREE_ID);
    return List.of(
        Seed.valid("backup", plain.input(file + ",\"varve\":" + manifest + "}", tree, "{}")),
        Seed.valid("copied-by-restic", plain.input(file + "}", tree, manifest)));
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    Sandbox.empty(home);
    Repository.Environment environment =
        new Repository.Environment(
            InstantSource.fixed(NOW), "host", Map.of(), ProgressListener.NONE, _ -> {});
    if (plain.write(input)) {
      trial.attempt(
          () -> RepositorySetup.add("r", settings, PlainRepository.PASSWORD, null, environment));
    }
    Repositories.Entry entry =
        new Repositories.Entry(
            "r", "" + PlainRepository.TREE_ID, PlainRepository.KEY.encode(), settings);
    try (Repository repository =
        Repository.open(new Repositories(home), entry, environment, false)) {
      trial.attempt(() -> repository.check(null, true).problems().forEach(trial::refused));
      BackupList list = repository.list();
      list.select("vm", null);
      read(repository.reader(list.backups()), trial);
    }
  }

  private static void read(ReplicaReader reader, Trial trial) throws IOException {
    ReplicaInventory inventory = reader.list();
    for (ReplicaState state : inventory.states()) {
      for (String file : state.files().keySet()) {
        trial.attempt(() -> reader.checksum(state.id(), file));
      }
    }
    for (ReplicaDisk disk : inventory.disks()) {
      try (SnapshotContent content = reader.open(disk.name(), disk.current());
          SnapshotChanges changes = reader.changes(disk.name(), null, disk.current())) {
        content.map(0, content.size());
        content.read(0, ByteBuffer.allocate((int) Math.min(512, content.size())));
        changes.transfer(0, new Discarding());
      }
    }
  }
}
