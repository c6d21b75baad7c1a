// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;
import java.util.List;

@Doc("The result of a step of a probe.")
public record ProbeFindings(@Doc("The rules that the file system breaks.") List<String> broken) {}
