// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import io.varve.api.Download;
import io.varve.ops.io.Tool;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// Guest files that were copied to a private temporary directory. A regular file is sent as it is,
/// and anything else as a tar archive, so that no link is followed on the host.
final class StagedDownload implements Download {
  private final String path;
  private final Map<String, String> environment;
  private final Workspace workspace;

  /// The name of the copy, which is also the top entry of an archive.
  private final String name;

  /// Null for a regular file.
  private @Nullable Tool tar;

  StagedDownload(String path, Map<String, String> environment) throws IOException {
    String last = path.replaceFirst("/+$", "").replaceFirst("(?s).*/", "");
    this.name = List.of("", ".", "..").contains(last) || last.indexOf(0) >= 0 ? "files" : last;
    this.path = path;
    this.environment = environment;
    this.workspace = new Workspace();
  }

  /// Copies the files, and returns the special files that were left out.
  List<String> stage(GuestFileSystem files) throws IOException {
    Files.createDirectory(workspace.copies());
    List<String> leftOut = files.copy(copy());
    if (!Files.isRegularFile(copy(), LinkOption.NOFOLLOW_LINKS)) {
      tar =
          Tool.find("tar", environment.getOrDefault("PATH", "") + ":/usr/bin:/bin")
              .orElseThrow(() ->
                  ApiException.usage(
                      "tar is required to download a directory", "install it: apt install tar"));
    }
    return leftOut;
  }

  private Path copy() {
    return workspace.copies().resolve(name);
  }

  @Override
  public String name() {
    return tar == null ? name : name + ".tar";
  }

  @Override
  public void writeTo(OutputStream out) throws IOException {
    if (tar == null) {
      try (InputStream in = Files.newInputStream(copy(), LinkOption.NOFOLLOW_LINKS)) {
        in.transferTo(out);
      }
      return;
    }
    Path log = workspace.directory().resolve("tar.log");
    ProcessBuilder command =
        tar.command(
            "-c",
            "-f",
            "-",
            "--sparse",
            "--numeric-owner",
            "--no-unquote",
            "-C",
            workspace.copies(),
            "--",
            name);
    command.environment().remove("TAR_OPTIONS");
    Process process =
        workspace.start(command.redirectErrorStream(false).redirectError(log.toFile()));
    try (InputStream in = process.getInputStream()) {
      in.transferTo(out);
    }
    if (process.onExit().join().exitValue() != 0) {
      throw new IOException(
          "the archive of %s is incomplete: %s"
              .formatted(
                  path, new String(Files.readAllBytes(log), StandardCharsets.UTF_8).strip()));
    }
  }

  @Override
  public void close() throws IOException {
    workspace.close();
  }
}
