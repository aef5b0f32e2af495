package sent

import (
	"strings"
	"testing"
)

var settingsFiles = map[[2]string]bool{
	{"db.yaml", "host: a\npassword: hunter2\n"}:                                                       true,
	{"db.yml", "db:\r\n  db_pass: 'hunter2'\r\n"}:                                                     true,
	{"app.ini", "\ufeff[db]\nPassword = hunter2"}:                                                     true,
	{"app.toml", `api_key = "abc"`}:                                                                   true,
	{"app.json", `{"user":"a","apiKey":"abc"}`}:                                                       true,
	{"appended.txt", "\xff\xfea\x00\n\x00pwd=abcd"}:                                                   true,
	{"utf32.txt", "\xff\xfe\x00\x00" + strings.Join(strings.Split("pwd=abcd\n", ""), "\x00\x00\x00")}: true,
	{"login.txt", "\xff\xfep\x00w\x00d\x00=\x00a\x00b\x00c\x00d\x00"}:                                 true,
	{"fetch.py", `PASSWORD: str = "hunter2"`}:                                                         true,
	{"fetch.py", `os.environ["API_KEY"] = "abc"`}:                                                     true,
	{"fetch.py", `connect("DSN=a;UID=b;PWD=hunter2")`}:                                                true,
	{"fetch.R", `password <- "hunter2"`}:                                                              true,
	{"fetch.ipynb", `"password = \"hunter2\"\n",`}:                                                    true,
	{"fetch", "#!/bin/sh\nexport PGPASSWORD=x"}:                                                       true,
	{"run.bat", "set DB_PASSWORD=hunter2"}:                                                            true,
	{"urls.csv", "name,url\na,postgres://me:hunter2@db/x"}:                                            true,
	{"db.yaml~", "password: hunter2"}:                                                                 true,
	{"env.production", "DB_PASSWORD=hunter2"}:                                                         true,
	{"app.json", `{"password": "!hunter2"}`}:                                                          true,
	{"app.json", `{"password": "$Hunter2"}`}:                                                          true,
	{"app.xml", "<db><password>hunter2</password></db>"}:                                              true,
	{"app.config", `<add key="DbPassword" value="hunter2"/>`}:                                         true,
	{"app.yaml", "maps_key: AIzaSyA1b2C3d4E5f6"}:                                                      true,
	{"db.yaml", `password: "(hunter2"`}:                                                               true,
	{"db.yaml", `password: ")hunter2"`}:                                                               true,
	{"fetch.py", `headers = {"Authorization": "Bearer abc123"}`}:                                      true,
	{"fetch.py", `connect("postgres://me:%40hunter2@db")`}:                                            true,
	{"config.py", `DB_PASSWORD = r'hunter2'`}:                                                         true,
	{"config.py", `SECRET_KEY = b"hunter2"`}:                                                          true,
	{"config.py", `PASSWORD = """hunter2"""`}:                                                         true,
	{"config.py", `PASSWORD = ("hunter2")`}:                                                           true,
	{"config.py", `PASSWORD: Final[str] = "hunter2"`}:                                                 true,
	{"config.py", `pw = os.environ.get('DB_PASSWORD', 'hunter2')`}:                                    true,
	{"config.py", `parser.add_argument("--password", default="hunter2")`}:                             true,
	{"config.py", `PASSWORD = "#hunter2"`}:                                                            true,
	{"config.py", `PASSWORD = ";hunter2"`}:                                                            true,
	{"config.py", `PASSWORD = "<hunter2"`}:                                                            true,
	{"config.py", `PASSWORD = "{hunter2"`}:                                                            true,
	{"config.py", `PASSWORD = "\\hunter2"`}:                                                           true,
	{"config.py", `token = "ghp_a1B2c3"`}:                                                             true,
	{"db.R", `db_password <<- "hunter2"`}:                                                             true,
	{"db.R", `Sys.getenv("DB_PASSWORD", unset = "hunter2")`}:                                          true,
	{"db.yaml", "password: aHVudA=="}:                                                                 true,
	{"Conf.pm", `my $password = 'hunter2';`}:                                                          true,
	{"my.cnf", "[client]\npassword=hunter2"}:                                                          true,
	{"old.bak", "-----BEGIN RSA PRIVATE KEY-----"}:                                                    true,
	{"db.xml", `<property name="db.password" value="hunter2"/>`}:                                      true,
	{"db.xml", `<property name="hibernate.connection.password">hunter2</property>`}:                   true,
	{"db.py", `connect("host=a user=b password=hunter2")`}:                                            true,
	{"db.py", `connect("UID=b; PWD=hunter2")`}:                                                        true,
	{"db.py", `get('https://a/?user=b&password=hunter2')`}:                                            true,
	{"db.py", `pw = os.getenv("DB_PASSWORD") or "hunter2"`}:                                           true,
	{"db.py", `PASSWORD: str | None = "hunter2"`}:                                                     true,
	{"db.py", "PASSWORD = (\n    'hunter2'\n)"}:                                                       true,
	{"db.py", `DB_PASS = "12345678"`}:                                                                 true,
	{"db.py", `OPENAIKEY = "sk-a1b2c3d4e5f6"`}:                                                        true,
	{"db.py", "# İİİİİİİİ \xff\nPASSWORD = 'hunter2'"}:                                                true,
	{"my.cnf", "password=!hunter2"}:                                                                   true,
	{"my.cnf", "password=$hunter2"}:                                                                   true,
	{"my.cnf", "password=1234"}:                                                                       true,
	{"db.yaml", "db: {user: a, pass: hunter2}"}:                                                       true,
	{"db.yaml", "- db.pass: hunter2"}:                                                                 true,
	{"notes.txt", "the database's password: hunter2"}:                                                 true,
	{"Makefile", "\tdocker run -e DB_PASS=hunter2 db"}:                                                true,
	{"a.json", strings.Repeat(`{"author": "Kim"},`, 1000) + `{"password": "hunter2"}`}:                true,
	{"db.py", "DB_PASSWORD\t= 'hunter2'"}:                                                             true,
	{"db.py", "odbc = \"\"\"\nUID=b;PWD=hunter2\n\"\"\""}:                                             true,
	{"db.ipynb", `"connect(\"UID=b;PWD=hunter2\")\n",`}:                                               true,
	{"db.py", `url = "https://me:` + strings.Repeat("a1", 500) + `@db"`}:                              true,
	{"db.py", `section.get("password", fallback="hunter2")`}:                                          true,
	{"app.properties", "spring.data-source.secret: hunter2"}:                                          true,
	{"notes.txt", "Client secret: a1b2c3d4e5"}:                                                        true,
	{"db.xml", "<password> hunter2 </password>"}:                                                      true,
	{"c.js", "const apiKey =\n  'a1b2c3';"}:                                                           true,
	{"c.R", "db_password <-\n  'hunter2'"}:                                                            true,
	{"c.py", `PASSWORD = "$ecret-71"`}:                                                                true,

	{"a.c", "for(pass=0;pass<3;pass=pass+1){}"}: false,
	{"a.py", "x=1;password=getpass()"}:          false,
	{"a.py", "class ForwardPass:\n    \"\"\"One step.\"\"\"\ndef f() -> Credentials:\n    'Log in.'"}: false,
	{"a.py", `PASS = "pass"; row = {"qc_pass": "True", "token": "internationalization"}`}:             false,
	{"a.jl", `connect("host=$host password=$password")`}:                                              false,
	{"a.html", `<label for="password">Password</label><td class="pass">Green</td>`}:                   false,
	{"book.txt", "and it came to pass: that\nHe whispered the secret: nobody would come."}:            false,
	{"auth.log", "sudo: me : TTY=pts/0 ; PWD=/home/me ; USER=root"}:                                   false,
	{"a.vcf", "0/1:PASS:99:35"}:                                                                                                     false,
	{"a.jsonl", `{"token": "##ization"} {"token": "."}`}:                                                                            false,
	{"db.yaml", "password: !vault x\nsecret: *shared\napi_key: /run/secrets/key"}:                                                   false,
	{"nlp.py", "token = text.split()[0]\ndef login(user=a, password=pw): return dict(password=password)"}:                           false,
	{"a.py", `columns = ["password", "name"]; a=1; token=first_token`}:                                                              false,
	{"a.ipynb", `"connect(user=me, password=password)\n",`}:                                                                         false,
	{"db.yaml", "password: ${DB_PASSWORD}\nsecret: ''\ntoken: null\napi_key:\n"}:                                                    false,
	{"model.yaml", "max_tokens: 1000\nsort_key: region\nn_pass: 10\nuse_auth: false\npath: data/a"}:                                 false,
	{"app.json", `{"password_file": "pw.txt", "primary_key": "id", "pattern": "a*", "author": "Kim"}`}:                              false,
	{"fetch.py", `password = getpass()` + "\n" + `token = os.environ["TOKEN"]; self.token = token`}:                                 false,
	{"fetch.py", `if token == "end": pass`}:                                                                                         false,
	{"model.yaml", "label_key: target\nmax_token: 4096\nn_pass: 1000"}:                                                              false,
	{"app.json", `{"password": "${DB_PASSWORD}", "secret": "<yours>", "n_pass": 1000}`}:                                             false,
	{"fetch.py", `password = getpass("Password: "); api_key = input("api_key: ").strip()`}:                                          false,
	{"fetch.py", `connect(f"postgres://{user}:{password}@db", "mysql://%s:%s@db" % login)`}:                                         false,
	{"fetch.py", `get(f"Bearer {token}", "Bearer "+token, "Bearer %s" % token)`}:                                                    false,
	{"fetch.R", `add_headers(Authorization = paste0("Bearer ", token))`}:                                                            false,
	{"fit.py", `COMPASS_PASSWORD = "hunter22"`}:                                                                                     true,
	{"run.sh", `export OVERPASS_API_KEY=hunter22`}:                                                                                  true,
	{"fit.py", `OVERPASS_URL = "https://a"; token = "ngrams"; PAD_TOKEN = "[PAD]"; compass = "north"; row = {"secretion": "high"}`}: false,
	{"fit.py", `os.environ.get("DB_PASSWORD", ""), os.getenv("API_KEY", None), Vectorizer(token_pattern=r"\w+\b")`}:                 false,
	{"fit.py", `connect(password=f"{settings['pw']}", secret="<your secret>", api_key="{{ vault }}")`}:                              false,
	{"fit.R", `paste0("password=",pw); getpass("Password: ", stream)`}:                                                              false,
	{"fit.ipynb", `"password = \"\"\n", "pw = getpass(\"Password: \")\n",`}:                                                         false,
	{"fit.py", `genes(batch_key="sample_batch_id", obsm_key="X_pca_harmony"); CACHE_KEY = "features_v2_2024"`}:                      false,
	{"a.json", `{"s3_key":"raw/2024/01/sales.parquet","password":28712,"secret":21078,"use_auth_token":false}`}:                     false,
	{"a.yaml", "foreign_key: customer_identifier"}:                                                                                  false,
	{"a.json", `{"password":84920175}`}:                                                                                             true,
	{"a.yaml", "password: 123456"}:                                                                                                  true,
	{"fit.py", `STRIPE_KEY = "sk_live_4eC39HqLyjWD"`}:                                                                               true,
	{"fit.py", `api_key = "correct_horse_battery"`}:                                                                                 true,
	{"words.csv", "token,password\nthe,1\n"}:                                                                                        false,
	{"image.png", "\x00password: 'x'"}:                                                                                              false,
}

func TestPasswordLine(t *testing.T) {
	for file, want := range settingsFiles {
		line, err := FindPassword(file[0], "", strings.NewReader(file[1]))
		if got := line > 0; err != nil || got != want {
			t.Errorf("%q: %t", file, got)
		}
	}
}

func TestPasswordLineIsTheFirst(t *testing.T) {
	for _, name := range []string{"a.py", "a.sh"} {
		if line := passwordLine(name, "", []byte("a=1\nurl='x://me:hunter2@db'\npassword='hunter2'\n")); line != 2 {
			t.Errorf("%s: got line %d", name, line)
		}
	}
}

func BenchmarkPasswordLineOfJSON(b *testing.B) {
	content := []byte(strings.Repeat(`{"author": "Kim", "url": "https://example.com/a", "path": "a/b", "n": 1},`, 900))
	b.SetBytes(int64(len(content)))
	for b.Loop() {
		passwordLine("a.json", "", content)
	}
}

// FuzzPasswordLine checks that no other line hides a password.
func FuzzPasswordLine(f *testing.F) {
	for file := range settingsFiles {
		f.Add(file[0], file[1])
	}
	f.Fuzz(func(t *testing.T, name, text string) {
		if passwordLine(name, "", []byte("\n"+strings.ReplaceAll(text, "\x00", "")+"\npassword='hunter2'\n")) == 0 {
			t.Error("the password is not found")
		}
	})
}
