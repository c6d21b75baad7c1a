// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.Download;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Guest files that were copied to a private temporary directory. A regular file is sent as it is,
/// and anything else as a tar archive, so that no link is followed on the host. The guest's owners
/// always need an archive.
final class StagedDownload implements Download {
  private final Workspace workspace;

  /// The name of the file, or of the top entry of an archive.
  private final String name;

  private GuestFiles.@Nullable Copy copy;
  private boolean archive;
  private List<String> warnings = List.of();

  StagedDownload(String path) throws IOException {
    String last = path.replaceFirst("/+$", "").replaceFirst("(?s).*/", "");
    this.name = List.of("", ".", "..").contains(last) || last.indexOf(0) >= 0 ? "files" : last;
    this.workspace = new Workspace();
  }

  /// Copies the files, and returns the special files that were left out.
  List<String> stage(GuestFileSystem files, boolean owners) throws IOException {
    copy = files.stage(Files.createDirectory(workspace.copies()), owners);
    copy.requireComplete(name);
    archive = owners || !Files.isRegularFile(copy.file(), LinkOption.NOFOLLOW_LINKS);
    warnings = files.source().warnings();
    return copy.leftOut();
  }

  @Override
  public String name() {
    // A browser shows no warnings.
    boolean partial =
        warnings.stream().anyMatch(each -> each.startsWith(GuestFileSystem.NOT_COPIED));
    return archive ? name + (partial ? ".incomplete.tar" : ".tar") : name;
  }

  @Override
  public void writeTo(OutputStream out) throws IOException {
    GuestFiles.Copy staged = Objects.requireNonNull(copy);
    if (archive) {
      OutputStream buffered = new BufferedOutputStream(out, 64 << 10);
      new TarArchive(buffered, staged, name)
          .write(
              warnings.stream()
                  .filter(each -> each.startsWith(GuestFileSystem.NOT_COPIED))
                  .toList());
      buffered.flush();
    } else {
      try (InputStream in = Files.newInputStream(staged.file(), LinkOption.NOFOLLOW_LINKS)) {
        in.transferTo(out);
      }
    }
  }

  @Override
  public void close() throws IOException {
    workspace.close();
  }
}
