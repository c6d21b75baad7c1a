// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.github.luben.zstd.Zstd;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;

class TreeTest {
  private static final Id A = new Id(1, 1, 1, 1);
  private static final Id B = new Id(2, 2, 2, 2);

  private static Tree.File file(List<Id> blobs) {
    Tree.FileBuilder file = new Tree.FileBuilder();
    blobs.forEach(file::add);
    return file.build(Long.MAX_VALUE);
  }

  private static byte[] encode(Map<String, Tree.File> files) {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    new Tree(files).encode(Instant.MAX, bytes);
    return bytes.toByteArray();
  }

  @Test
  void onlyTheNamedFilesAndTheirRunsAreKept() {
    List<Id> blobs = List.of(A, A, A, B, A, B, B);
    byte[] json = encode(Map.of("wanted", file(blobs), "other", file(blobs)));

    Tree tree = Tree.decode(new ByteArrayInputStream(json), Set.of("wanted"));

    assertThat(tree.files()).containsOnlyKeys("wanted");
    Tree.File read = tree.files().get("wanted");
    assertThat(IntStream.range(0, read.blobs()).mapToObj(read::blob)).isEqualTo(blobs);
    assertThat(read.runs()).isEqualTo(4);
  }

  private static List<Id> blobs(byte[] json) {
    Tree.File file = Tree.decode(new ByteArrayInputStream(json), Set.of("b")).files().get("b");
    return IntStream.range(0, file.blobs()).mapToObj(file::blob).toList();
  }

  /// The runs begin and end at varying positions in the buffers. Jackson alone is the reference.
  @Test
  void runsOfAnyLengthAreOrdinaryJson() {
    Random random = new Random(1);
    int perBuffer = Tree.BUFFER_BYTES / ContentArray.ELEMENT_LENGTH;
    int[] lengths = {1, 1, 2, 3, perBuffer - 1, perBuffer, perBuffer + 1, 3 * perBuffer};
    for (int round = 0; round < 50; round++) {
      List<Id> blobs = new ArrayList<>();
      for (int run = round % 10; run > 0; run--) {
        Id id = new Id(random.nextInt(2), 0, 0, random.nextInt(2));
        blobs.addAll(Collections.nCopies(lengths[random.nextInt(lengths.length)], id));
      }

      byte[] json = encode(Map.of("a[" + "x".repeat(round), file(blobs), "b", file(blobs)));

      JsonNode parsed = Json.MAPPER.readTree(json);
      assertThat(parsed.at("/nodes/1/content").valueStream().map(id -> Id.parse(id.asString())))
          .isEqualTo(blobs);
      assertThat(new String(json, UTF_8)).isEqualTo(parsed + "\n");
      assertThat(blobs(json)).isEqualTo(blobs);
    }
  }

  private static byte[] treeWithContent(String content) {
    return "{\"nodes\":[{\"name\":\"b\",\"content\":%s}]}"
        .formatted(content.replace("A", "\"" + A + "\"").replace("B", "\"" + B + "\""))
        .getBytes(UTF_8);
  }

  @ParameterizedTest
  @ValueSource(strings = {"[A,A,A,B]", "[ A,A,A,B]", "[A,A, A,B]", "[A,A ,A,B\n]"})
  void whitespaceMayInterruptARun(String content) {
    assertThat(blobs(treeWithContent(content))).containsExactly(A, A, A, B);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"[A,A,]", "[A,A,,A]", "[A,AA]", "[A,A,1]", "[A,A,[A,A]]", "[A,A,\"0\",A]"})
  void anInvalidArrayStaysInvalid(String content) {
    assertThatThrownBy(() -> blobs(treeWithContent(content)))
        .isInstanceOfAny(IllegalArgumentException.class, JacksonException.class);
  }

  @Test
  void theIndexAcceptsTheLargestTree() {
    List<Blob> written = List.of(new Blob(A, true, B, 0, Tree.MAX_STORED_LENGTH, Tree.MAX_LENGTH));
    List<Blob> read = new ArrayList<>();

    IndexFile.decode(IndexFile.encode(List.of(written)), read::add);

    assertThat(read).isEqualTo(written);
  }

  /// Extrapolates from a file with distinct ids and the longest name.
  @Test
  void aTreeThatFitsIsWithinBothLimits() {
    String name = "file-" + "x".repeat(200);
    int count = 4096;
    byte[] json =
        encode(Map.of(name, file(IntStream.range(0, count).mapToObj(TreeTest::hash).toList())));
    long node = encode(Map.of(name, file(List.of()))).length;
    long blob = Math.ceilDiv(json.length - node, count);

    assertThat(Tree.fits(1, Tree.MAX_LENGTH / blob)).isFalse();
    assertThat(Tree.fits((int) (Tree.MAX_LENGTH / node), 0)).isFalse();
    assertThat(
            (double) Zstd.compress(json, ResticRepository.COMPRESSION_LEVEL).length / json.length)
        .isLessThan((double) Tree.MAX_STORED_LENGTH / Tree.MAX_LENGTH);
  }

  private static Id hash(int number) {
    return Id.of(new Id(0, 0, 0, number).bytes());
  }

  @Test
  void aFileCannotGrowWithoutBound() {
    Tree.FileBuilder file = new Tree.FileBuilder();
    for (int i = 0; i < Tree.MAX_BLOBS; i++) {
      file.add(A);
    }

    assertThatThrownBy(() -> file.add(B)).isInstanceOf(IllegalArgumentException.class);
  }

  @Test
  void aTreeMustMatchItsIdAndItsLength() {
    ResticRepository repository =
        new ResticRepository(null, Key.generate(), "repository", new FileCache(null, _ -> {}));
    byte[] json = encode(Map.of());
    byte[] sealed = repository.key().seal(Zstd.compress(json));
    Id id = Id.of(json);

    for (Blob blob :
        List.of(
            new Blob(A, true, B, 0, sealed.length, json.length),
            new Blob(id, true, B, 0, sealed.length, json.length - 1))) {
      assertThat(new BlobDecoder(repository.key()).decodeTree(blob, sealed, Set.of())).isNull();
    }
    Blob intact = new Blob(id, true, B, 0, sealed.length, json.length);
    assertThat(new BlobDecoder(repository.key()).decodeTree(intact, sealed, Set.of())).isNotNull();
  }
}
