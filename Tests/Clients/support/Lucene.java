import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.*;
import java.net.*;
import java.util.*;
import org.apache.lucene.analysis.*;
import org.apache.lucene.analysis.custom.CustomAnalyzer;
import org.apache.lucene.analysis.tokenattributes.CharTermAttribute;

/** Answers each line of lucene.py with a line of terms. Fields are URL-encoded and separated by spaces. */
class Lucene {
    public static void main(String[] folder) throws Exception {
        Analyzer analyzer = null;
        CustomAnalyzer.Builder chain = null;
        var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String line; (line = input.readLine()) != null; ) {
            var fields = Arrays.stream(line.split(" ", -1)).map(field -> URLDecoder.decode(field, UTF_8)).toList();
            var operand = fields.get(1);
            var arguments = fields.stream().skip(2).toArray(String[]::new);
            var terms = new ArrayList<String>();
            switch (fields.get(0)) {
                case "analyzer" -> analyzer = named(operand);
                case "tokenizer" -> {
                    chain = CustomAnalyzer.builder(new File(folder[0]).toPath()).withTokenizer(operand, arguments);
                    analyzer = chain.build();
                }
                case "filter" -> analyzer = chain.addTokenFilter(operand, arguments).build();
                case "stopwords" -> {
                    var words = named(operand).getClass().getMethod("getDefaultStopSet").invoke(null);
                    for (var word : (CharArraySet) words) terms.add(new String((char[]) word));
                }
                case "analyze" -> {
                    try (var stream = analyzer.tokenStream("", operand)) {
                        var term = stream.addAttribute(CharTermAttribute.class);
                        for (stream.reset(); stream.incrementToken(); ) terms.add(term.toString());
                        stream.end();
                    }
                }
                default -> throw new IllegalArgumentException(line);
            }
            terms.replaceAll(term -> URLEncoder.encode(term, UTF_8));
            System.out.println(String.join(" ", terms));
        }
    }

    static Analyzer named(String name) throws Exception {
        var type = Class.forName("org.apache.lucene.analysis." + name + "Analyzer");
        return (Analyzer) type.getConstructor().newInstance();
    }
}
