// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.hook.Hook;
import io.varve.engine.file.RecordFolder;
import io.varve.engine.text.Names;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.node.ObjectNode;

/// The hooks of a home: one JSON file each in `hooks/`, readable only by their owner.
final class HookStore {

  private static final String PASSWORD = "mailPassword";

  private final RecordFolder folder;

  HookStore(Path home) {
    this.folder = new RecordFolder(home.resolve("hooks"), ".json");
  }

  Path folder() {
    return folder.path();
  }

  private Path file(String name) {
    return folder.file(Names.check("hook", name));
  }

  /// @param password of its mail server
  void put(Hook hook, @Nullable String password) throws IOException {
    ObjectNode json = (ObjectNode) ApiJson.tree(hook);
    folder.write(
        Names.check("hook", hook.name()),
        ApiJson.indented(password == null ? json : json.put(PASSWORD, password)) + "\n");
  }

  /// Null if it has none.
  @Nullable String password(String name) throws IOException {
    try {
      return ApiJson.mapper()
          .readTree(Files.readString(file(name)))
          .path(PASSWORD)
          .stringValue(null);
    } catch (JacksonException _) { // Its message would quote the file.
      throw new IOException(file(name) + " is not a valid hook; delete it and set the hook again");
    }
  }

  boolean has(String name) {
    return Files.exists(file(name));
  }

  Hook require(String name) throws IOException {
    if (!Files.exists(file(name))) {
      throw new ApiException(
          Problem.of(
              404,
              "hook-not-found",
              "there is no hook '" + name + "'",
              "List them: varve hook list"));
    }
    return read(file(name));
  }

  void delete(String name) throws IOException {
    folder.delete(Names.check("hook", name));
  }

  /// Sorted by name.
  ///
  /// @param unreadable receives the reason for each file that is left out
  List<Hook> list(Consumer<String> unreadable) {
    List<Hook> hooks = new ArrayList<>();
    try {
      for (String name : folder.names()) {
        try {
          hooks.add(read(folder.file(name)));
        } catch (IOException e) {
          unreadable.accept("a hook is ignored: " + e);
        }
      }
    } catch (IOException e) {
      unreadable.accept("the hooks cannot be listed: " + e);
    }
    return hooks;
  }

  /// A file that others can replace would let them run commands as this user.
  private Hook read(Path file) throws IOException {
    for (Path each : List.of(folder(), file)) {
      if (Files.getPosixFilePermissions(each).contains(PosixFilePermission.OTHERS_WRITE)) {
        throw new IOException(each + " is writable by everyone");
      }
    }
    Object owner = Files.getAttribute(file, "unix:uid");
    if (!owner.equals(0) && !owner.equals(Files.getAttribute(folder().resolve(".."), "unix:uid"))) {
      throw new IOException(file + " belongs neither to root nor to the owner of the home");
    }
    try {
      Hook hook = ApiJson.read(Files.readString(file), Hook.class);
      if (!file.endsWith(hook.name() + folder.suffix())
          || Stream.of(hook.command(), hook.url(), hook.mail()).filter(Objects::nonNull).count()
              != 1) {
        throw new IOException(file + " is not a valid hook; delete it and set the hook again");
      }
      return hook;
    } catch (JacksonException e) {
      throw new IOException(file + " is not a valid hook; delete it and set the hook again", e);
    }
  }
}
