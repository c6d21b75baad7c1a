// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.ops.OperationContext;
import io.varve.ops.io.Tool;
import java.io.Closeable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import java.util.Optional;

/// The files of a guest's operating system, read-only through a libguestfs appliance.
public final class GuestSystem implements Closeable {
  private final Workspace workspace;
  private final Appliance appliance;

  private GuestSystem(Workspace workspace, Appliance appliance) {
    this.workspace = workspace;
    this.appliance = appliance;
  }

  /// Mounts the only operating system on these disks.
  ///
  /// @param drives guestfish's options for the disks
  /// @throws IOException with guestfish's message if there is none, or more than one
  public static GuestSystem inspect(OperationContext context, Tool guestfish, List<String> drives)
      throws IOException {
    Workspace workspace = new Workspace();
    try {
      return new GuestSystem(workspace, Appliance.inspect(context, guestfish, workspace, drives));
    } catch (IOException | RuntimeException e) {
      try (workspace) {
        throw e;
      }
    }
  }

  public boolean isFile(String path) throws IOException {
    return call("is-file", path, " followsymlinks:true").equals(List.of("true"));
  }

  /// The paths that match a shell pattern.
  public List<String> find(String pattern) throws IOException {
    return call("glob-expand", pattern, "");
  }

  /// Returns the UTF-8 text of a file; empty if it is larger than `limit` bytes.
  public Optional<String> read(String path, int limit) throws IOException {
    if (Long.parseLong(call("filesize", path, "").getLast()) > limit) {
      return Optional.empty();
    }
    byte[] bytes = Base64.getDecoder().decode(String.join("", call("base64-out", path, " -")));
    return Optional.of(new String(bytes, StandardCharsets.UTF_8));
  }

  private List<String> call(String command, String path, String rest) throws IOException {
    return appliance.require(
        command + " " + Appliance.quoted(path) + rest, "cannot read " + path + " in the guest");
  }

  @Override
  public void close() throws IOException {
    workspace.close();
  }
}
