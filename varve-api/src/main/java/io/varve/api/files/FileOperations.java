// SPDX-License-Identifier: Apache-2.0
package io.varve.api.files;

import io.varve.api.Download;
import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;

/// The operations on the files in snapshots.
public final class FileOperations {
  /// In place of a snapshot's name, selects the newest backup in a repository.
  public static final String NEWEST = "-";

  private static final String FILES = "/pools/{pool}/disks/{disk}/snapshots/{snapshot}/files";

  public static final Operation<ListFiles, FileList> LIST =
      Operation.get("listFiles", FILES, ListFiles.class)
          .requires(Permission.READ_DATA, "Lists a directory in a snapshot")
          .runs(Placement.LOCAL)
          .returns(FileList.class);

  public static final Operation<DownloadFiles, Download> DOWNLOAD =
      Operation.get("downloadFiles", FILES + "/content", DownloadFiles.class)
          .requires(Permission.READ_DATA, "Downloads a file, or a directory as a tar archive")
          .runs(Placement.LOCAL)
          .returns(Download.class);

  public static final Operation<CopyFiles, CopiedFiles> COPY =
      Operation.post("copyFiles", FILES + "/copies", CopyFiles.class)
          .requires(
              Permission.ADMINISTER, "Copies a file or directory from a snapshot to the server")
          .runs(Placement.LOCAL)
          .creates()
          .returns(CopiedFiles.class);

  private FileOperations() {}
}
