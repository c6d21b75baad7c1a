// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.backup.AddRepository;
import io.varve.api.backup.AddedRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CheckBackups;
import io.varve.api.backup.CheckedBackups;
import io.varve.api.backup.CreateBackups;
import io.varve.api.backup.CreatedBackup;
import io.varve.api.backup.CreatedBackups;
import io.varve.api.backup.ListBackups;
import io.varve.api.backup.StoredBackup;
import io.varve.api.copy.AcceptLoss;
import io.varve.api.copy.CopyOperations;
import io.varve.api.disk.DiskOperations;
import io.varve.api.disk.ExportDisk;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.Status;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoredVm;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.system.SystemRequest;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.ops.OpsBed;
import io.varve.ops.cluster.Membership;
import io.varve.ops.copy.DestinationLosses;
import io.varve.testkit.Restic;
import io.varve.testkit.S3Server;
import io.varve.testkit.ToolRun;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Random;

/// A host with the pool `main`, and the repository `offsite` once it is added.
final class BackupBed implements AutoCloseable {
  static final String REPO = "offsite";
  static final String PLACE = "repo::" + REPO;

  final OpsBed ops;
  final Path folder;

  /// Added to the real time, which S3 servers insist on.
  volatile Duration offset = Duration.ZERO;

  private final Random random = new Random(51);

  BackupBed(Path folder) throws IOException {
    this(folder, System.getenv());
  }

  BackupBed(Path folder, Map<String, String> variables) throws IOException {
    this.folder = folder;
    this.ops = new OpsBed(folder, () -> Instant.now().plus(offset), Membership.NONE, variables);
    ops.pool("main");
  }

  AddedRepository add(Path directory) {
    return add(directory.toString(), Restic.PASSWORD, null, null, null, null);
  }

  AddedRepository add(S3Server server, String location, String lock, Instant asOf)
      throws IOException {
    Path certificate = server.certificate();
    return add(
        location,
        Restic.PASSWORD,
        S3Server.CREDENTIALS,
        certificate == null ? null : Files.readString(certificate),
        lock,
        asOf);
  }

  AddedRepository add(
      String location, String password, String credentials, String pem, String lock, Instant asOf) {
    return ops.call(
        BackupOperations.ADD_REPOSITORY,
        AddRepository.of(REPO, location)
            .password(password)
            .credentials(credentials)
            .certificates(pem)
            .lock(lock)
            .asOf(asOf)
            .build());
  }

  void createDisk(String name, long size) {
    ops.varve().disks().create("main", name, DiskSpec.of(size));
  }

  /// Writes incompressible data.
  void write(String disk, long offset, int length) {
    byte[] bytes = new byte[length];
    random.nextBytes(bytes);
    ops.varve()
        .data()
        .write(DiskAddress.disk("main", disk), offset, new ByteArrayInputStream(bytes), length);
  }

  void snapshot(String disk, String name) {
    ops.varve().snapshots().create(DiskAddress.disk("main", disk), name, SnapshotKindChoice.AUTO);
  }

  CreatedBackup backUp(String disk) {
    return backUp(disk, null, null, false);
  }

  CreatedBackup backUp(String disk, String keep, String rate, boolean follow) {
    CreatedBackups result =
        ops.call(
            BackupOperations.CREATE,
            new CreateBackups(REPO, "main/" + disk, follow, false, keep, rate, false, null));
    assertThat(result.failed()).isEmpty();
    return result.backups().getFirst();
  }

  List<StoredBackup> list() {
    return ops.call(BackupOperations.LIST, new ListBackups(REPO, null, null)).backups();
  }

  CheckedBackups check(boolean readData) {
    return ops.call(BackupOperations.CHECK, new CheckBackups(REPO, null, readData, null));
  }

  UpkeepReport upkeep() {
    return ops.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));
  }

  List<DestinationLosses.Loss> losses() {
    return DestinationLosses.list(ops.contextOf(OpsBed.ADMIN));
  }

  void acceptLoss() {
    ops.call(CopyOperations.ACCEPT_LOSS, new AcceptLoss(PLACE));
  }

  Status status() {
    return ops.call(ProtectionOperations.STATUS, new SystemRequest());
  }

  RestoredVm restore(String disk, String snapshot, String as, boolean allowDamage, Instant asOf) {
    return ops.call(
        RestoreOperations.RESTORE,
        RestoreVm.of(PLACE + "/" + disk)
            .snapshot(snapshot)
            .pool("main")
            .as(as)
            .disksOnly(true)
            .allowDamage(allowDamage)
            .asOf(asOf)
            .build());
  }

  /// The SHA-256 hash of a disk's or a snapshot's content.
  String content(String address) throws IOException {
    Path file = folder.resolve("export.raw");
    DiskAddress source = DiskAddress.parse(address);
    ops.call(
        source.snapshot() == null ? DiskOperations.EXPORT : DiskOperations.EXPORT_SNAPSHOT,
        new ExportDisk(
            "main", source.disk(), source.snapshot(), file.toString(), "raw", true, null));
    return hash(file);
  }

  /// The same hash, of what restic reads from a backup's first disk.
  String dumped(Restic restic, StoredBackup backup) throws IOException {
    return hash(restic.dump(backup.id(), backup.files().getFirst(), folder.resolve("dump.raw")));
  }

  static String hash(Path file) throws IOException {
    return ToolRun.of(List.of("sha256sum", file.toString())).ok().out().substring(0, 64);
  }

  @Override
  public void close() {
    ops.close();
  }

  /// Lets the retention delete the backup of a named snapshot, if it is taken afterwards.
  void expire(String disk, String snapshot) {
    ops.varve()
        .schedules()
        .expire(
            DiskAddress.disk("main", disk).at(snapshot),
            Instant.now().plus(offset).plusSeconds(30));
    offset = offset.plusSeconds(31);
  }
}
