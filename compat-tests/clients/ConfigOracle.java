import java.io.InputStream;
import java.io.OutputStream;
import java.lang.reflect.Field;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.types.Password;

/**
 * Asks the KafkaConfig on the class path what it makes of properties files.
 *
 * <p>{@code generate DIR} writes a file NUMBER.KEY for each spelling of each key that this version accepts in ZooKeeper mode.
 * {@code read DIR} reads such files. Both print one line for each file: its name, a tab, and what the file's key means. That is
 * {@code =VALUE}, {@code unknown} or {@code rejected: REASON}. If a generated value is the key's default, a tab and {@code default}
 * follow. {@code load CLASS...} fails unless it finds all of these classes.
 */
public class ConfigOracle {
    /** Valid values for the keys that have no default to derive spellings from. */
    private static final Map<String, String> SAMPLES = Map.ofEntries(
        Map.entry("listeners", "PLAINTEXT://kafka1:9092"),
        Map.entry("advertised.listeners", "PLAINTEXT://kafka1:9092"),
        Map.entry("early.start.listeners", "PLAINTEXT"),
        Map.entry("inter.broker.listener.name", "PLAINTEXT"),
        Map.entry("log.dirs", "/data/a,/data/b"),
        Map.entry("metadata.log.dir", "/data/metadata"),
        Map.entry("max.connections.per.ip.overrides", "127.0.0.1:5"),
        Map.entry("controller.quorum.voters", "9001@old:9093"),
        Map.entry("controller.quorum.bootstrap.servers", "old:9093"),
        Map.entry("metric.reporters", "org.apache.kafka.common.metrics.JmxReporter"),
        Map.entry("principal.builder.class", "org.apache.kafka.common.security.auth.DefaultPrincipalBuilder"),
        Map.entry("ssl.cipher.suites", "TLS_AES_128_GCM_SHA256"),
        Map.entry("group.coordinator.rebalance.protocols", "classic,consumer,unknown"));

    public static void main(String[] args) throws Exception {
        if (args[0].equals("load")) {
            for (String name : Arrays.copyOfRange(args, 1, args.length)) {
                Class.forName(name);
            }
            return;
        }
        Path dir = Paths.get(args[1]);
        Map<String, ConfigDef.ConfigKey> keys = new TreeMap<>(definition().configKeys());
        if (args[0].equals("generate")) {
            generate(dir, keys);
            return;
        }
        try (DirectoryStream<Path> files = Files.newDirectoryStream(dir)) {
            for (Path file : files) {
                Properties properties = new Properties();
                try (InputStream in = Files.newInputStream(file)) {
                    properties.load(in);
                }
                String name = file.getFileName().toString();
                System.out.println(name + "\t" + meaning(properties, keys.get(name.substring(name.indexOf('.') + 1))));
            }
        }
    }

    /** The field is private, and its name differs between versions. */
    private static ConfigDef definition() throws Exception {
        Class<?> companion = Class.forName("kafka.server.KafkaConfig$");
        for (Field field : companion.getDeclaredFields()) {
            if (field.getType() == ConfigDef.class) {
                field.setAccessible(true);
                return (ConfigDef) field.get(companion.getField("MODULE$").get(null));
            }
        }
        throw new IllegalStateException("KafkaConfig has no ConfigDef");
    }

    private static void generate(Path dir, Map<String, ConfigDef.ConfigKey> keys) throws Exception {
        int number = 0;
        for (ConfigDef.ConfigKey key : keys.values()) {
            for (String spelling : spellings(key)) {
                Properties properties = new Properties();
                properties.put("zookeeper.connect", "zk1:2181");
                properties.put(key.name, spelling);
                String meaning = meaning(properties, key);
                if (!meaning.startsWith("rejected")) {
                    String name = number++ + "." + key.name;
                    try (OutputStream out = Files.newOutputStream(dir.resolve(name))) {
                        properties.store(out, null);
                    }
                    System.out.println(name + "\t" + meaning + (isDefault(spelling, key) ? "\tdefault" : ""));
                }
            }
        }
    }

    private static boolean isDefault(String spelling, ConfigDef.ConfigKey key) {
        Object value = ConfigDef.parseType(key.name, spelling, key.type);
        return key.hasDefault() && text(value).equalsIgnoreCase(text(key.defaultValue));
    }

    private static Set<String> spellings(ConfigDef.ConfigKey key) {
        String usual = key.hasDefault() ? text(key.defaultValue) : "";
        Set<String> spellings = new LinkedHashSet<>(List.of("", usual, usual + " \t"));
        switch (key.type) {
            case BOOLEAN:
                spellings.addAll(List.of("TRUE", "False"));
                break;
            case SHORT:
            case INT:
            case LONG:
                spellings.addAll(List.of("-1", "0", "1", "+020", "30000", "2147483647"));
                break;
            case DOUBLE:
                spellings.addAll(List.of(".5", "5e-1", "0.5d"));
                break;
            default:
                String sample = SAMPLES.getOrDefault(key.name, usual.isEmpty() ? "sample" : usual);
                spellings.addAll(List.of(sample, sample + ",", ", " + sample, sample + " , " + sample, ","));
                spellings.addAll(List.of(sample.toLowerCase(Locale.ROOT), sample.toUpperCase(Locale.ROOT)));
        }
        return spellings;
    }

    private static String meaning(Properties properties, ConfigDef.ConfigKey key) {
        try {
            KafkaConfig config = KafkaConfig.fromProps(properties, false);
            return key == null ? "unknown" : "=" + text(config.values().get(key.name));
        } catch (Exception e) {
            return "rejected: " + e.toString().replaceAll("\\s+", " ");
        }
    }

    /** Some keys are strings in one version and lists in another, so every value is compared as a list. */
    private static String text(Object value) {
        String text = value == null ? "" : value.toString();
        if (value instanceof Password) {
            text = ((Password) value).value();
        } else if (value instanceof Class) {
            text = ((Class<?>) value).getName();
        } else if (value instanceof List) {
            text = ((List<?>) value).stream().map(ConfigOracle::text).collect(Collectors.joining(","));
        }
        return Arrays.stream(text.split(",")).map(String::trim).filter(it -> !it.isEmpty()).distinct()
            .collect(Collectors.joining(","));
    }
}
