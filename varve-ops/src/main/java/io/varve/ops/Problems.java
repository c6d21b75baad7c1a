// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogException;
import io.varve.image.CorruptImageException;
import io.varve.image.ImageException;
import io.varve.image.ImageInUseException;
import io.varve.image.UnsupportedImageException;
import io.varve.image.WrongFormatException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.util.concurrent.CancellationException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// The one mapping from exceptions to problems, and so to HTTP statuses and exit codes.
public final class Problems {
  private static final int FAILED = 1;
  private static final int USAGE = 2;
  private static final String REPORT =
      "run the command again with --debug and report what it prints";

  /// A fix that ends with a command loses its full stop, so that the command can be copied.
  private static final Pattern COMMAND_AT_THE_END =
      Pattern.compile("(.*: (?:varve|qemu-img|virsh) .*[^.])\\.", Pattern.DOTALL);

  private Problems() {}

  public static Problem of(Throwable error) {
    return switch (error) {
      case ApiException e -> e.problem();
      case CancellationException _ ->
          problem("cancelled", "the operation was cancelled", null, FAILED);
      case VarveException e -> problem(Enums.word(e.code()), e.reason(), cure(e.cure()), exit(e));
      case CatalogException e ->
          problem(
              "catalog",
              text(e),
              "check that the directory is writable and has free space, or use another --home",
              FAILED);
      case ImageException e -> ofImage(e);
      case IOException e -> ofFile(e);
      case OutOfMemoryError e ->
          problem(
              "out-of-memory",
              "out of memory: " + text(e),
              "raise the heap limit: export VARVE_JAVA_OPTS=-Xmx2g",
              FAILED);
      case UncheckedIOException e when e.getCause() != null -> of(e.getCause());
      case DirectoryIteratorException e when e.getCause() != null -> of(e.getCause());
      default ->
          problem(
              "internal",
              "internal error: %s: %s".formatted(error.getClass().getSimpleName(), text(error)),
              REPORT,
              FAILED);
    };
  }

  /// An invalid name, address or size is a usage error.
  private static int exit(VarveException e) {
    return e instanceof InvalidRequestException ? USAGE : FAILED;
  }

  /// A fix as it is shown.
  public static String cure(String text) {
    Matcher command = COMMAND_AT_THE_END.matcher(text);
    return command.matches() ? command.group(1) : text;
  }

  private static Problem problem(String code, String detail, @Nullable String cure, int exitCode) {
    return Problem.of(status(code, exitCode), code, detail, cure, exitCode);
  }

  private static int status(String code, int exitCode) {
    if (code.endsWith("not-found")) {
      return 404;
    }
    return switch (code) {
      case "busy", "conflict", "in-use", "vm-runs", "held" -> 409;
      case "no-space" -> 507;
      case "internal", "out-of-memory" -> 500;
      default -> code.endsWith("-exists") ? 409 : exitCode == USAGE ? 400 : 422;
    };
  }

  /// Messages of the image library have the form `reason. Fix`; the fix is optional.
  private static Problem ofImage(ImageException e) {
    String message = text(e);
    int end = message.lastIndexOf(". ");
    String reason = end < 0 ? message : message.substring(0, end);
    String own = end < 0 ? null : message.substring(end + 2);
    return switch (e) {
      case ImageInUseException _ ->
          image("in-use", reason, own, "stop the program that has it open");
      case CorruptImageException _ ->
          image("corrupt-image", reason, own, "check it with qemu-img check FILE");
      case WrongFormatException _ ->
          image("wrong-format", reason, own, "specify the format: --format raw or --format qcow2");
      case UnsupportedImageException _ ->
          image("unsupported-image", reason, own, "convert it: qemu-img convert -O qcow2 OLD NEW");
      default -> image("image", reason, own, null);
    };
  }

  private static Problem image(
      String code, String reason, @Nullable String own, @Nullable String otherwise) {
    return problem(code, reason, own != null ? own : otherwise, FAILED);
  }

  private static Problem ofFile(IOException e) {
    return switch (e) {
      case NoSuchFileException f ->
          file("no-such-file", f, "no such file or directory", "check the path");
      case AccessDeniedException f ->
          file(
              "access-denied",
              f,
              "permission denied",
              "check the permissions of the file and its directory");
      case FileAlreadyExistsException f ->
          file(
              "file-exists",
              f,
              "the file already exists",
              "choose another name, or remove it first");
      case NotDirectoryException f -> file("not-a-folder", f, "not a directory", "check the path");
      case DirectoryNotEmptyException f -> file("not-empty", f, "the directory is not empty", null);
      case FileSystemException f when f.getReason() != null ->
          file("file-system", f, String.valueOf(f.getReason()), cureOf(f.getReason()));
      default -> problem("input-output", text(e), cureOf(text(e)), FAILED);
    };
  }

  /// The fix for an error text of the operating system, if there is one.
  public static @Nullable String cureOf(@Nullable String reason) {
    String text = String.valueOf(reason);
    if (text.contains("No space left")) {
      return "free some space on that file system, then retry";
    }
    if (text.contains("Read-only file system")) {
      return "choose a writable directory, or remount the file system read-write";
    }
    return null;
  }

  private static Problem file(
      String code, FileSystemException e, String reason, @Nullable String cure) {
    return problem(code, e.getFile() + ": " + reason, cure, FAILED);
  }

  private static String text(Throwable e) {
    return e.getMessage() == null ? e.getClass().getSimpleName() : e.getMessage();
  }
}
