"""Draws command lines of the kind that lab sheets have, and some that the shell should refuse."""

import random
from collections.abc import Callable

SETUP = r"""
printf 'Topic: a\tPartition: 0\tIsr: 1,2\nTopic: b\tPartition: 10\tIsr: 2\n\tTopic: a\tPartition: 2\tIsr:\n' > topics
printf 'GROUP TOPIC LAG\ng  orders 12\ng orders 3\nh clicks -\ng  orders 12\n\n  k Zoë 2.50\nh a -4\n' > lag
printf '# id\nbroker.id=0\nlog.dirs=/tmp/logs\nlisteners=PLAINTEXT://:9092\na:b:c\na:b:c\n007' > s.conf
n=7 e= s='a  b' p=/x/y.tar.gz csv=1,2,,3; a=(x 'y z' 3); f() { echo "$#:$1"; return 3; }
"""

FILES = ["topics", "lag", "s.conf"]
TEXTS = ["a", "b", "Topic", "orders", "g", "1", "2", ":", "=", " ", "id", "ë", "-", ","]
ATOMS = [".", "[0-9]", "[a-c]", "[^ ]", "[[:space:]]", "[[:alpha:]]", r"\.", r"\w", r"\s", r"\b", r"\d", "[,:]"]
OPERATORS = ["*", "+", "?", r"\+", r"\?", "{2}", r"\{1,2\}", "|", r"\|"]
VARIABLES = """
$n $s $e $p $csv $none ${n}x ${#s} ${e:-d} ${e-d} ${none:-$s} ${n:+yes} ${p%.*} ${p%%.*} ${p#*/} ${p##*/}
${a[1]} ${a[@]} ${a[*]} ${#a[@]} ${a[n-5]} ${a[-1]} $a $? $# $@ ${p/x/y} ${s:1} ${none:=v} ${csv%[0-9]}
"""
LITERALS = r"a b 10 -n x=y a\;b \$n \\ {1..3} {a,b}c {01..3} {5..1..2} {x} *.conf l?g [lt]* no* % a#b é"
NUMBERS = ["0", "1", "2", "3", "10", "-1", "007", "$n"]


class Generator:
    def __init__(self, rng: random.Random) -> None:
        self.rng = rng

    def one(self, *choices: str) -> str:
        return self.rng.choice(choices)

    def some(self, draw: Callable[[], str], most: int, separator: str = " ") -> str:
        return separator.join(draw() for _ in range(self.rng.randint(1, most)))

    def options(self, *choices: str) -> str:
        return " ".join(self.rng.sample(choices, self.rng.randint(0, 2)))

    def expression(self, depth: int = 2) -> str:
        if depth == 0 or self.rng.random() < 0.3:
            return self.one(*NUMBERS, "n", "none", "n++", "--n", "$(echo 4)", "${#s}", "!n")
        left, right = self.expression(depth - 1), self.expression(depth - 1)
        operator = self.one("+", "-", "*", "/", "%", "**", "<", ">=", "==", "&&", "||", "&", "<<", "? 1 :")
        return self.one(f"{left} {operator} {right}", f"({left} {operator} {right})")

    def word(self) -> str:
        variable = self.one(*VARIABLES.split())
        return self.one(
            self.one(*LITERALS.split()),
            self.one(*LITERALS.split()),
            variable,
            f'"{variable}"',
            f'"<{variable}> \\"\\n"',
            f"{self.one(*LITERALS.split())}{variable}",
            self.one("''", "'a  $n'", r"$'a\tb'", r"'a\nb'", '"$(echo " x ")"', "$(seq 2)", "`echo a b`"),
            f"$(( {self.expression()} ))",
        )

    def regex(self) -> str:
        def piece() -> str:
            atom = self.one(*TEXTS, *ATOMS)
            other = self.one(*TEXTS)
            return self.one(atom, atom, atom + self.one(*OPERATORS) + other, f"({atom}|{other})", rf"\({atom}*\)")

        return self.one("", "", "", "^") + self.some(piece, 2, "") + self.one("", "", "", "$")

    def grep(self) -> str:
        options = self.options("-i", "-v", "-c", "-n", "-o", "-w", "-x", "-q", "-m1", "-A1", "-B 1", "-C1", "-l")
        return f"grep {self.one('', '', '-E', '-F')} {options} -e '{self.regex()}'"

    def sed(self) -> str:
        def command() -> str:
            address = self.one("", "", "", "2", "$", "2,3", "2,$", "1!", f"/{self.regex()}/", "/a/,/b/")
            replacement = self.one("", "X", "[&]", r"\1", r"\n", r"a\/b", r"\&", "$1")
            substitution = f"s/{self.regex()}/{replacement}/{self.one('', 'g', '2', 'p', 'gI')}"
            return f"-e '{address}{self.one(substitution, substitution, 'd', 'p', 'q', 'a x', 'i y', 'c z', 'G')}'"

        return f"sed {self.options('-n', '-E', '-u')} {self.some(command, 2)}"

    def awk(self) -> str:
        def value() -> str:
            return self.one("$1", "$2", "$3", "$0", "$NF", "NR", "NF", '"-"', "$3 + 1", "$3 / 8", '$1 ":" $2', "$(NF)")

        pattern = self.one("", "", "NR>1", "/a/", "!/g/", "$3 > 3", '$1 == "g"', "$2 ~ /^o/ && NF", "NR % 2", "$3")
        action = self.one(
            f"{{print {self.some(value, 3, ', ')}}}",
            f"{{s += {value()}; c++}} END {{print s, c}}",
            f'{{printf "%-6s|%3d|%.1f\\n", {value()}, NR, $3}}',
            f"{{if ($3 >= 3) print {value()}; else next}}",
            "{seen[$1]++}",
        )
        return f"awk {self.one('', '', '-F:', '-F=', '-v OFS=,', '-F [:,]')} '{pattern} {action}'"

    def filter(self) -> str:
        sets = ("a-z", "'[:upper:]'", "' '", r"'\n'", r"'\t'", ":=", "0-9", "ab", "'[:space:]'")
        keys = ("-k2", "-k3,3n", "-k 2,2 -k1r", "-t: -k2", "-t= -k2,2", "-k3nr", "-h")
        return self.one(
            self.grep(),
            self.sed(),
            self.awk(),
            f"{self.one('head', 'tail')} {self.one('', '-2', '-n 1', '-n +2', '-n -2', '-n0', '-c 3')}",
            f"sort {self.options('-n', '-r', '-u', '-s')} {self.one('', *keys)}",
            f"uniq {self.options('-c', '-d', '-u', '-i')}",
            f"wc {self.options('-l', '-w', '-c', '-m')}",
            f"cut {self.one('-d: -f', '-f', '-s -d= -f', '-c', '-d, -f')} {self.one('1', '2-', '3,1', '-2', '2-3')}",
            f"tr {self.one('-d', '-s', self.one(*sets), '-s ' + self.one(*sets))} {self.one(*sets)}",
            f"xargs {self.one('', '-n2', '-n 1 echo -', '-I{} echo [{}]', '-r', '-0')}",
            f"cat {self.one('', '-n', '-A')}",
            f'while {self.one("", "IFS= ", "IFS=: ")}read {self.one("", "-r")} x y; do echo "$x|$y"; done',
        )

    def source(self) -> str:
        conversion = self.one("%s", "%5s", "%-4s", "%.2s", "%b", "%q", "%s %s")
        numeric = self.one("%d", "%03d", "%-4d", "%+d", "%x", "%.2f", "%6.1f", "%e")
        return self.one(
            f"cat {self.some(lambda: self.one(*FILES), 2)}",
            f"cat {self.one(*FILES)}",
            f"echo {self.one('', '', '-n', '-e')} {self.some(self.word, 3)}",
            f"printf '[{conversion}]\\n' {self.some(self.word, 3)}",
            f"printf '{numeric}\\n' {self.some(lambda: self.one(*NUMBERS, '2.54'), 2)}",
            f"seq {self.options('-w', '-s,', '-f m%03g')} {self.some(lambda: self.one(*NUMBERS), 3)}",
            f"f {self.some(self.word, 2)}",
            f"date -d @1709210096 +{self.some(lambda: self.one('%F', '%T', '%s', '%3N', '%H%M', '%j', '_'), 3, '')}",
        )

    def test(self) -> str:
        a, b = (self.one('"$n"', '"$s"', '"$e"', "7", "10", "a", '"$p"') for _ in range(2))
        return self.one(
            f"[ {self.one('', '!')} {a} {self.one('=', '!=', '-eq', '-lt', '-ge')} {b} ]",
            f"[ {self.one('-z', '-n', '-f', '-d', '-s')} {self.one(a, 'lag', '.')} {self.one('', '-a a', '-o -z a')} ]",
            f"[[ {a} {self.one('==', '!=', '<')} {self.one(b, 'a*', '*.gz', '[0-9]')} {self.one('', '|| -z $e')} ]]",
            f"[[ $p =~ {self.one('^/x', '[.]gz$', '(y|z)', 'q+')} ]]",
            f"(( {self.expression()} ))",
            self.one("true", "false", "f > /dev/null", "grep -q orders lag"),
        )

    def pipeline(self) -> str:
        if self.rng.random() < 0.2:
            name = self.one(self.grep(), self.sed(), "wc -l", "wc", "head -1", "tail -n 1", "sort", "cut -c1")
            return f"{name} {self.one('< lag', 'none', self.some(lambda: self.one(*FILES), 2))}"
        return f"{self.source()} | {self.some(self.filter, 2, ' | ')}"

    def line(self) -> str:
        a, b = self.source(), self.source()
        return self.one(
            self.pipeline(),
            self.pipeline(),
            self.pipeline(),
            self.pipeline(),
            self.source(),
            f"{self.test()} && {a} || {b}",
            f"if {self.test()}; then {a}; else {b}; fi",
            f'for x in {self.some(self.word, 2)}; do {self.test()} && {self.one("break", "continue")}; echo "$x"; done',
            f"for ((i = 0; i < 3; i++)); do {a} | cat; done | {self.filter()}",
            f"case {self.word()} in a*|7) {a};; '') echo empty;; [0-9]*) echo digit;; *) {b};; esac",
            f'x=$({self.pipeline()}); echo "$? [$x]"',
            f"{a} > out; {b} >> out; {{ {self.filter()}; }} < out",
            f"(set {self.one('-e', '-u', '-o pipefail', '-eu')}; {self.test()}; {a} | cat; echo next)",
            f"{self.one('', 'export s; ', 's=1 ', 'IFS=, ')}bash -c 'echo \"$s\" $1' x {self.word()}",
            f"IFS={self.one(',', ':', '/', '')}; printf '<%s>' {self.some(self.word, 2)}",
        )

    def kcat(self) -> str:
        keys = ("a", "b", "user-1", "order-42", "ë", "k")
        records = self.some(lambda: f"{self.one(*keys)}:{self.one('1', 'x y', 'v:w', '')}\\n", 6, "")
        produce = self.options("-Z", "-H h=1", "-z gzip", "-c 2", "-X partitioner=murmur2_random", "-X acks=1", "-p 1")
        fields = self.some(lambda: self.one("%k", "%s", "%K", "%S", "%t", "%h", "%T", "%R"), 3)
        output = self.one("", "-K=", "-J", f"-f '%p %o {fields}\\n'", f"-f '%p %o {fields}\\n'")
        consume = self.options("-q", "-Z", "-p 1", self.one("-o beginning", "-o end", "-o -1", "-o 1", "-o stored"))
        return f"printf '{records}' | kcat -b $B -t $T -P -K: {produce}; kcat -b $B -t $T -C -e {consume} {output}"
