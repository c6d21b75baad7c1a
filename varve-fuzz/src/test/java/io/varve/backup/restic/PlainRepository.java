// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.github.luben.zstd.Zstd;
import io.varve.fuzz.Sandbox;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.function.Function;
import java.util.regex.Pattern;
import org.bouncycastle.crypto.generators.SCrypt;

/// Builds a repository from the plaintext of its documents, so that mutations reach the parsers
/// behind the encryption and the content hashes.
///
/// A document refers to another one by a placeholder, which is replaced with the real value.
public final class PlainRepository {
  /// The documents, in the order of an input. A NUL separates them.
  private enum Document {
    SNAPSHOT,
    TREE,
    MANIFEST,
    INDEX,
    CONFIG,
    LOCK,
    KEY_FILE,
    MASTER_KEY
  }

  public static final Id TREE_ID = new Id(1, 1, 1, 1);
  public static final Id MANIFEST_ID = new Id(2, 2, 2, 2);
  public static final String PASSWORD = "password";
  public static final Key KEY = Key.decode(base64(64));

  /// A key file may ask for many seconds of key derivation, which is not a finding.
  private static final Pattern SLOW_KEY = Pattern.compile("\"[Nrp]\"\\s*:\\s*\\d{2,}");

  private static final Id DATA_PACK = new Id(3, 3, 3, 3);
  private static final Id TREE_PACK = new Id(4, 4, 4, 4);
  private static final String SEALED_KEY = "SEALED";

  private final Path directory;
  private final ByteArrayOutputStream pack = new ByteArrayOutputStream();
  private final List<Blob> blobs = new ArrayList<>();
  private final Key userKey =
      Key.decode(
          Base64.getEncoder()
              .encodeToString(SCrypt.generate(PASSWORD.getBytes(UTF_8), new byte[8], 2, 1, 1, 64)));

  public PlainRepository(Path directory) {
    this.directory = directory;
  }

  private static String base64(int zeros) {
    return Base64.getEncoder().encodeToString(new byte[zeros]);
  }

  /// Adds a blob to the pack that all inputs share.
  public Id add(byte[] content, boolean compress) {
    byte[] sealed = KEY.seal(compress ? Zstd.compress(content) : content);
    int plainLength = compress ? content.length : 0;
    blobs.add(new Blob(Id.of(content), false, DATA_PACK, pack.size(), sealed.length, plainLength));
    pack.writeBytes(sealed);
    return blobs.getLast().id();
  }

  /// An input with these documents, an index of the added blobs, a shared lock and a key file.
  public byte[] input(String snapshot, Tree tree, String manifest) {
    ByteArrayOutputStream encoded = new ByteArrayOutputStream();
    tree.encode(Instant.EPOCH, encoded);
    return String.join(
            "\0",
            snapshot,
            encoded.toString(UTF_8),
            manifest,
            new String(IndexFile.encode(List.of(blobs)), UTF_8),
            "{\"version\":2,\"id\":\"%s\"}".formatted(DATA_PACK),
            "{\"exclusive\":false,\"pid\":1,\"hostname\":\"host\",\"time\":\"2026\"}",
            "{\"kdf\":\"scrypt\",\"N\":2,\"r\":1,\"p\":1,\"salt\":\"%s\",\"data\":\"%s\"}"
                .formatted(base64(8), SEALED_KEY),
            "{\"encrypt\":\"%s\",\"mac\":{\"k\":\"%s\",\"r\":\"%2$s\"}}"
                .formatted(base64(32), base64(16)))
        .getBytes(UTF_8);
  }

  /// Replaces the repository. Returns false if deriving its key would be slow.
  public boolean write(byte[] input) throws IOException {
    Sandbox.empty(directory);
    String[] parts = new String(input, ISO_8859_1).split("\0");
    Function<Document, String> text =
        each -> each.ordinal() < parts.length ? parts[each.ordinal()] : "";
    byte[] manifest = bytes(text.apply(Document.MANIFEST));
    byte[] tree = bytes(text.apply(Document.TREE).replace("" + MANIFEST_ID, "" + Id.of(manifest)));
    int treeLength = tree.length + Key.OVERHEAD;
    int manifestLength = manifest.length + Key.OVERHEAD;
    put(ResticRepository.packKey(DATA_PACK), pack.toByteArray());
    put(
        ResticRepository.packKey(TREE_PACK),
        ByteBuffer.allocate(treeLength + manifestLength)
            .put(KEY.seal(tree))
            .put(KEY.seal(manifest))
            .array());
    List<Blob> own =
        List.of(
            new Blob(Id.of(tree), true, TREE_PACK, 0, treeLength, 0),
            new Blob(Id.of(manifest), false, TREE_PACK, treeLength, manifestLength, 0));
    putNamed("index", KEY.seal(IndexFile.encode(List.of(own))));
    putNamed("index", KEY.seal(bytes(text.apply(Document.INDEX))));
    String snapshot = text.apply(Document.SNAPSHOT).replace("" + TREE_ID, "" + Id.of(tree));
    putNamed("snapshots", KEY.seal(bytes(snapshot)));
    putNamed("locks", KEY.seal(bytes(text.apply(Document.LOCK))));
    put("config", KEY.seal(bytes(text.apply(Document.CONFIG))));
    String master =
        Base64.getEncoder().encodeToString(userKey.seal(bytes(text.apply(Document.MASTER_KEY))));
    putNamed("keys", bytes(text.apply(Document.KEY_FILE).replace(SEALED_KEY, master)));
    return !SLOW_KEY.matcher(text.apply(Document.KEY_FILE)).find();
  }

  private static byte[] bytes(String text) {
    return text.getBytes(ISO_8859_1);
  }

  private void putNamed(String kind, byte[] content) throws IOException {
    put(kind + "/" + Id.of(content), content);
  }

  private void put(String key, byte[] content) throws IOException {
    Path file = directory.resolve(key);
    Files.createDirectories(file.getParent());
    Files.write(file, content);
  }
}
