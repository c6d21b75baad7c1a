// SPDX-License-Identifier: Apache-2.0
package io.varve.img.open;

import io.varve.image.Layer;
import io.varve.image.qcow2.crypto.Luks;
import io.varve.image.qcow2.crypto.LuksStorage;
import io.varve.image.raw.RawLayer;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.SlicedStorage;
import io.varve.img.ImgException;
import io.varve.img.args.OptionTree;
import io.varve.img.open.NodeOpener.FoundNode;
import java.io.IOException;
import java.util.Arrays;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// Opens LUKS volumes: `driver=luks,key-secret=ID,file.filename=…`, with `header.filename=…` where
/// the header lies in a file of its own.
final class LuksNodes {
  private static final String SECRET = "key-secret";
  private static final String HEADER = "header";

  private LuksNodes() {}

  /// Takes the driver's options.
  ///
  /// @param files opens the header, if it is in a file of its own
  /// @param telling gets what changes what is read
  /// @return the header's file; null where the volume begins with its header
  static @Nullable FileNode take(OptionTree options, FileOpener files, Map<String, Object> telling)
      throws ImgException {
    String secret = options.take(SECRET);
    if (secret != null) {
      telling.put(SECRET, secret);
    }
    OptionTree branch = options.takeBranch(HEADER);
    String reference = options.take(HEADER);
    if (reference != null) {
      throw new ImgException(
          "Cannot find device='" + reference + "' nor node-name='" + reference + "'");
    }
    String left = options.firstKey();
    if (left != null) {
      throw new ImgException("Block format 'luks' does not support the option '" + left + "'");
    }
    if (branch.isEmpty()) {
      return null;
    }
    FileNode header = files.open(null, branch);
    telling.put(HEADER, header.name());
    return header;
  }

  /// The disk inside the volume.
  static Layer open(FoundNode found, FileOpener files, Objects objects, Map<String, Object> telling)
      throws ImgException, IOException {
    FileNode header = take(found.options(), files, telling);
    try {
      return open(found, header == null ? null : header.storage(), objects, telling.get(SECRET));
    } catch (ImgException | IOException e) {
      if (header != null) {
        header.storage().close();
      }
      throw e;
    }
  }

  /// The volume for a caller that asks for its size and reads no data: without a passphrase.
  static Layer openLocked(FoundNode found, FileOpener files, Map<String, Object> telling)
      throws ImgException, IOException {
    Storage volume = found.file().storage();
    FileNode header = take(found.options(), files, telling);
    if (header == null) {
      Luks luks = Luks.read(volume, 0, volume.size());
      return RawLayer.open(new SlicedStorage(volume, luks.payloadIn(volume), -1), false);
    }
    try (Storage apart = header.storage()) {
      long payload = Luks.readDetached(apart).payloadIn(volume);
      return RawLayer.open(new SlicedStorage(volume, payload, -1), false);
    }
  }

  private static Layer open(
      FoundNode found, @Nullable Storage header, Objects objects, @Nullable Object secret)
      throws ImgException, IOException {
    if (secret == null) {
      throw new ImgException("Parameter 'key-secret' is required for cipher");
    }
    String id = secret.toString();
    objects.requireText(id);
    byte[] passphrase = objects.secret(id);
    if (passphrase == null) {
      throw new ImgException("No secret with id '" + id + "'");
    }
    try {
      Storage volume = found.file().storage();
      return RawLayer.open(
          header == null
              ? LuksStorage.open(volume, passphrase)
              : LuksStorage.openDetached(volume, header, passphrase),
          found.writable());
    } finally {
      Arrays.fill(passphrase, (byte) 0);
    }
  }
}
