// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;
import java.util.List;

@Doc("The change of one setting.")
public record SettingChange(
    @Doc("Its name.") ProtectionSetting setting,
    @Doc("Its values before; empty for the default.") List<String> from,
    @Doc("Its values afterwards.") List<String> to) {}
