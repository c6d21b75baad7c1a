// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class DeclaredTextTest {
  private static final Charset WESTERN = Charset.forName("windows-1252");

  private static MemoryStorage file(String text, Charset charset) throws IOException {
    MemoryStorage file = new MemoryStorage("x");
    file.write(0, ByteBuffer.wrap(text.getBytes(charset)));
    return file;
  }

  @ParameterizedTest
  @ValueSource(strings = {"UTF-8", "windows-1252", "ISO-8859-1", "GB18030", "UTF-16"})
  void anOvfNamesItsFilesInTheEncodingThatItDeclares(String encoding) throws IOException {
    String xml =
        """
        <?xml version="1.0" encoding="%s"?>
        <Envelope><File id="f" href="Büro.vmdk"/><Disk fileRef="f" capacity="1"/></Envelope>
        """
            .formatted(encoding);
    assertThat(Ovf.ofDescription(file(xml, Charset.forName(encoding))))
        .extracting(Ovf.Disk::file)
        .containsExactly("Büro.vmdk");
  }

  @Test
  void anOvfMayEscapeItsCharacters() throws IOException {
    String xml = "<E><File id='f' href='B&#252;r&#x6F; &amp;>.vmdk'/><Disk fileRef='f'/></E>";

    assertThat(Ovf.ofDescription(file(xml, StandardCharsets.UTF_8)))
        .extracting(Ovf.Disk::file)
        .containsExactly("Büro &>.vmdk");
  }

  @Test
  void anOvfMayHaveALongEscapedLicence() throws IOException {
    String xml = "<E><License>" + "&lt;".repeat(200_000) + "</License><Disk fileRef='f'/></E>";

    assertThat(Ovf.ofDescription(file(xml, StandardCharsets.UTF_8))).hasSize(1);
  }

  @ParameterizedTest
  @ValueSource(strings = {"UTF-8", "UTF-16LE"})
  void aByteOrderMarkOverridesTheDeclaration(String encoding) throws IOException {
    String xml = "\uFEFF<?xml version='1.0' encoding='UTF-8'?>\r\n<Disk fileRef='Büro'/>";

    assertThat(Ovf.ofDescription(file(xml, Charset.forName(encoding))))
        .extracting(Ovf.Disk::file)
        .containsExactly("Büro");
  }

  @Test
  void anOvfInAnUndeclaredEncodingIsRefused() {
    assertThatThrownBy(() -> Ovf.ofDescription(file("<Disk fileRef='Büro'/>", WESTERN)))
        .hasMessageContaining("the description is invalid in line 1")
        .hasMessageContaining("UTF-8")
        .hasMessageEndingWith(". Import each of its disks by the name of its file");
  }

  @Test
  void aDescriptorNamesItsPartsInUtf8OrInWhatItDeclares() throws IOException {
    String text = "encoding=\"windows-1252\"\nRW 8 FLAT \"Büro-flat.vmdk\" 0\n";
    for (Charset charset : new Charset[] {StandardCharsets.UTF_8, WESTERN}) {
      MemoryStorage file = file(text, charset);
      assertThat(VmdkDescriptor.read(file, 0).extents(file))
          .as("%s", charset)
          .extracting(VmdkDescriptor.ExtentLine::file)
          .containsExactly("Büro-flat.vmdk");
    }
  }

  @Test
  void theConfigurationOfAVmIsReadInWhatItDeclares() throws IOException {
    String text = ".encoding = \"windows-1252\"\nscsi0:0.fileName = \"Büro.vmdk\"\n";
    for (Charset charset : new Charset[] {StandardCharsets.UTF_8, WESTERN}) {
      assertThat(FileContent.textOf(file(text, charset))).as("%s", charset).isEqualTo(text);
    }
    String box = "<?xml version=\"1.0\" encoding=\"windows-1252\"?><VirtualBox >Büro.vdi";
    assertThat(FileContent.textOf(file(box, WESTERN))).isEqualTo(box);
  }

  @Test
  void theNumberOfTheContentIsWrittenOverTheOldOne() throws IOException {
    MemoryStorage file = file("# Büro\nCID=11111111\nparentCID=ffffffff\n", StandardCharsets.UTF_8);
    VmdkDescriptor.renumber(file, 0, 0x11111111);
    ByteBuffer bytes = ByteBuffer.allocate((int) file.size());
    file.read(0, bytes);
    assertThat(new String(bytes.array(), StandardCharsets.UTF_8))
        .matches("# Büro\nCID=(?!11111111)[0-9a-f]{8}\nparentCID=ffffffff\n");
  }
}
