// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;
import java.util.List;

/// The operations on repositories and backups. A repository may have the data of every pool, so
/// they are all for administrators.
public final class BackupOperations {
  private static final String ONE = "/repositories/{repository}";

  public static final Operation<AddRepository, AddedRepository> ADD_REPOSITORY =
      Operation.put("addRepository", ONE, AddRepository.class)
          .requires(Permission.ADMINISTER, "Adds a repository, or changes its settings")
          .runs(Placement.LOCAL)
          .returns(AddedRepository.class);

  public static final Operation<ListRepositories, List<BackupRepository>> LIST_REPOSITORIES =
      Operation.get("listRepositories", "/repositories", ListRepositories.class)
          .requires(Permission.ADMINISTER, "Lists the repositories")
          .runs(Placement.LOCAL)
          .returnsList(BackupRepository.class);

  public static final Operation<NameRepository, BackupRepository> REMOVE_REPOSITORY =
      Operation.delete("removeRepository", ONE, NameRepository.class)
          .requires(
              Permission.ADMINISTER, "Removes a repository from this host, and keeps its data")
          .runs(Placement.QUORUM)
          .returns(BackupRepository.class);

  public static final Operation<NameRepository, BackupRepository> LOCK_REPOSITORY =
      Operation.post("lockRepository", ONE + "/lock", NameRepository.class)
          .requires(Permission.ADMINISTER, "Puts all objects of a repository under Object Lock")
          .runs(Placement.LOCAL)
          .returns(BackupRepository.class);

  public static final Operation<CreateBackups, CreatedBackups> CREATE =
      Operation.post("createBackups", ONE + "/backups", CreateBackups.class)
          .requires(Permission.ADMINISTER, "Backs up a VM, a disk or a pool")
          .runs(Placement.QUORUM)
          .returns(CreatedBackups.class);

  public static final Operation<ListBackups, BackupListing> LIST =
      Operation.get("listBackups", ONE + "/backups", ListBackups.class)
          .requires(Permission.ADMINISTER, "Lists the backups in a repository")
          .runs(Placement.LOCAL)
          .returns(BackupListing.class);

  public static final Operation<CheckBackups, CheckedBackups> CHECK =
      Operation.post("checkBackups", ONE + "/check", CheckBackups.class)
          .requires(Permission.ADMINISTER, "Checks that backups can be restored")
          .runs(Placement.LOCAL)
          .returns(CheckedBackups.class);

  public static final Operation<DeleteBackup, StoredBackup> DELETE =
      Operation.delete("deleteBackup", ONE + "/backups/{name}/{snapshot}", DeleteBackup.class)
          .requires(Permission.ADMINISTER, "Deletes a backup")
          .runs(Placement.QUORUM)
          .returns(StoredBackup.class);

  public static final Operation<HoldBackup, StoredBackup> HOLD =
      Operation.put("holdBackup", ONE + "/backups/{name}/{snapshot}/hold", HoldBackup.class)
          .requires(Permission.ADMINISTER, "Protects a backup from retention and deletion")
          .runs(Placement.QUORUM)
          .returns(StoredBackup.class);

  public static final Operation<ReleaseBackup, StoredBackup> RELEASE =
      Operation.delete(
              "releaseBackup", ONE + "/backups/{name}/{snapshot}/hold", ReleaseBackup.class)
          .requires(Permission.ADMINISTER, "Releases the hold on a backup")
          .runs(Placement.QUORUM)
          .returns(StoredBackup.class);

  private BackupOperations() {}
}
